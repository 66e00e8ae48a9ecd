# rollcall_canaries: the pure libraries and the simulation, with bugs that can be enabled. Files that
# bugs.cmake changes are copied. No program may link this library and those of the product.
set_property(GLOBAL PROPERTY rollcall_files_with_bugs)
function(canary bug file)
  set_property(GLOBAL APPEND PROPERTY rollcall_files_with_bugs ${file})
endfunction()
include(bugs.cmake)
get_property(files GLOBAL PROPERTY rollcall_files_with_bugs)
list(REMOVE_DUPLICATES files)
add_test(NAME canaries_fit
         COMMAND ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR} "-DFILES=${files}"
                 -DWORK=${CMAKE_CURRENT_BINARY_DIR}/reformatted -P ${CMAKE_CURRENT_SOURCE_DIR}/fit.cmake)
set_tests_properties(canaries_fit PROPERTIES LABELS canaries)
add_test(NAME actor_canaries_fit COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/actors --fit)
set_tests_properties(actor_canaries_fit PROPERTIES LABELS "canaries;extended")

set(sources)
foreach(part crdt wire gossip mesh)
  get_target_property(of_part rollcall_${part} SOURCES)
  foreach(source IN LISTS of_part)
    cmake_path(RELATIVE_PATH source BASE_DIRECTORY ${PROJECT_SOURCE_DIR} OUTPUT_VARIABLE file)
    if(file IN_LIST files)
      list(REMOVE_ITEM files ${file})
      set(source ${CMAKE_CURRENT_BINARY_DIR}/${file})
      add_custom_command(
        OUTPUT ${source}
        COMMAND ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR} -DCOPIED=${file} -DTO=${source} -P
                ${CMAKE_CURRENT_SOURCE_DIR}/copy.cmake
        DEPENDS ${PROJECT_SOURCE_DIR}/${file} bugs.cmake copy.cmake
        COMMENT "Building bugs into ${file}"
        VERBATIM)
    endif()
    list(APPEND sources ${source})
  endforeach()
endforeach()
if(files)
  message(FATAL_ERROR "bugs.cmake names files that are in none of these libraries: ${files}")
endif()

add_library(rollcall_canaries STATIC ${sources})
foreach(part base table sim_lib scenarios) # they have no bugs
  target_sources(rollcall_canaries PRIVATE $<TARGET_OBJECTS:rollcall_${part}>)
endforeach()
target_include_directories(
  rollcall_canaries PUBLIC $<TARGET_PROPERTY:rollcall_sim_lib,INTERFACE_INCLUDE_DIRECTORIES>
                           ${PROJECT_SOURCE_DIR}/include ${PROJECT_SOURCE_DIR})
target_compile_features(rollcall_canaries PUBLIC cxx_std_20)
target_compile_definitions(rollcall_canaries PUBLIC ROLLCALL_CANARIES)
rollcall_target(rollcall_canaries)
rollcall_together(rollcall_canaries)
