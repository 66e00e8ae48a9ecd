# The exhaustive test of presence_plan. main.cpp explains the arguments.
add_executable(test_plan_search main.cpp ${PROJECT_SOURCE_DIR}/actors/service/presence_plan.cpp)
target_link_libraries(test_plan_search PRIVATE rollcall_base)
rollcall_target(test_plan_search)
rollcall_together(test_plan_search)
add_dependencies(pure_tests test_plan_search)

set(shapes 2,2,0 2,1,2 0,2,2)
if(NOT ROLLCALL_SANITIZE)
  set(shapes 5,0,0 2,1,3 2,2,1 0,2,3 0,3,1 0,4,0)
endif()
add_test(NAME plan_search COMMAND test_plan_search ${shapes})
set_tests_properties(plan_search PROPERTIES LABELS "pure;extended" TIMEOUT 900)
