# Unpacks the recordings into the build tree and replays them three times: with messages
# as a shard cuts them, with answers in many small pieces, and with a short removal log,
# so that owners must answer without it.
set(recordings ${CMAKE_CURRENT_BINARY_DIR}/recordings)
add_test(NAME conformance_unpack
         COMMAND ${CMAKE_COMMAND} -DARCHIVE=${PROJECT_SOURCE_DIR}/test/data/conformance.tar.gz
                 -DTO=${recordings} -P ${CMAKE_CURRENT_SOURCE_DIR}/unpack.cmake)
set_tests_properties(conformance_unpack PROPERTIES FIXTURES_SETUP recordings)

# rollcall_replay_test(<name> <options of rollcall_replay>...)
function(rollcall_replay_test name)
  add_test(NAME ${name}
           COMMAND ${CMAKE_COMMAND} -DREPLAY=$<TARGET_FILE:rollcall_replay> -DRECORDINGS=${recordings}
                   "-DOPTIONS=${ARGN}" -P ${CMAKE_CURRENT_SOURCE_DIR}/replay.cmake)
  set_tests_properties(${name} PROPERTIES FIXTURES_REQUIRED recordings)
endfunction()

rollcall_replay_test(conformance_replay)
rollcall_replay_test(conformance_replay_small_pieces --piece 1)
rollcall_replay_test(conformance_replay_short_log --piece 3 --removal-log 4)
