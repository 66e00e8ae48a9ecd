# Fuzz targets: <target>.fuzz.cpp, each a function over bytes (test/support/fuzz/target.hpp).
foreach(target wire merge hello mesh gossip)
  rollcall_fuzz(${target} fuzz_replay PURE LIBS rollcall_gossip rollcall_mesh)
endforeach()

# The reader of CAF's config. The preset `fuzz` builds the layers that need CAF only for this
# target, and omits it if CAF is not found.
if(TARGET rollcall_actors)
  rollcall_fuzz(config fuzz_replay_caf LIBS rollcall_actors)
elseif(ROLLCALL_FUZZ)
  find_package(OpenSSL QUIET)
  find_package(CAF MODULE QUIET)
  find_package(fmt QUIET)
  if(CAF_FOUND AND OPENSSL_FOUND AND fmt_FOUND)
    foreach(layer cluster/runtime cluster/caf actors)
      add_subdirectory(${PROJECT_SOURCE_DIR}/${layer} ${layer} EXCLUDE_FROM_ALL)
    endforeach()
    foreach(layer runtime caf actors) # optimizing them would take minutes
      target_compile_options(rollcall_${layer} PRIVATE -O0)
    endforeach()
    rollcall_clang_programs(rollcall_actors)
    rollcall_fuzz(config fuzz_replay_caf LIBS rollcall_actors)
  endif()
endif()
