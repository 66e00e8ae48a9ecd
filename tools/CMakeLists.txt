# The programs that test and examine rollcall, each in a folder of its own. They are built into bin/.
add_subdirectory(replay)
add_subdirectory(sim)
if(ROLLCALL_WITH_CAF)
  add_subdirectory(faults)
endif()
