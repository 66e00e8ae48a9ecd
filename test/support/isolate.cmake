# CTest reads this file before the tests are defined. It gives each suite its own network. Otherwise a node
# may get a port that the nodes of another suite still dial, and the two clusters merge.
function(add_test name program)
  set(launcher "${CMAKE_CURRENT_FUNCTION_LIST_DIR}/isolated")
  if(program MATCHES "/gateway/clients/run$") # It downloads packages, and then calls the launcher itself.
    set(launcher)
  endif()
  # ARGN would lose empty arguments, and split those with a semicolon.
  set(command "")
  math(EXPR last "${ARGC} - 1")
  foreach(i RANGE 1 ${last})
    string(APPEND command " \"\${ARGV${i}}\"")
  endforeach()
  cmake_language(EVAL CODE "_add_test(\"\${name}\" \${launcher} ${command})")
endfunction()
