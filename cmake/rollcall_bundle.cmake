# CPack runs this after it has installed the files of all packages.
if(CPACK_GENERATOR STREQUAL "DEB" AND EXISTS ${CPACK_TEMPORARY_DIRECTORY}/tools/usr/bin)
  execute_process(COMMAND ${CMAKE_CURRENT_LIST_DIR}/../packaging/bundle ${CPACK_TEMPORARY_DIRECTORY}/tools
                  COMMAND_ERROR_IS_FATAL ANY)
endif()
