# cmake -DFILE=rollcall-config-version.cmake -P later_versions.cmake: checks that programs which ask for
# rollcall 0.1 find every later version.
file(READ ${FILE} text)
foreach(version 0.1.0 0.2.0 0.3.0 0.4.0 0.5.0 0.6.0 0.7.0 0.8.0 0.9.0 0.10.3 1.0.0 2.1.0)
  string(REGEX REPLACE "set\\(PACKAGE_VERSION \"[^\"]*\"\\)" "set(PACKAGE_VERSION \"${version}\")"
         text "${text}")
  file(WRITE ${FILE}.${version} "${text}")
  set(PACKAGE_FIND_VERSION 0.1)
  set(PACKAGE_FIND_VERSION_MAJOR 0)
  set(PACKAGE_FIND_VERSION_MINOR 1)
  include(${FILE}.${version})
  file(REMOVE ${FILE}.${version})
  if(NOT PACKAGE_VERSION STREQUAL version OR NOT PACKAGE_VERSION_COMPATIBLE)
    message(FATAL_ERROR "find_package(rollcall 0.1) does not find ${version}")
  endif()
endforeach()
