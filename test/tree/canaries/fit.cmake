# Checks that every bug fits its file, also after the file was reformatted.
#
#   cmake -DSOURCE=<root of the project> -DFILES=<list> -DWORK=<directory> -P fit.cmake
foreach(file IN LISTS FILES)
  file(READ ${SOURCE}/${file} text)
  string(REPLACE " " "  " text "${text}")
  string(REPLACE "(" "(\n\t" text "${text}")
  file(WRITE ${WORK}/${file} "${text}")
  execute_process(
    COMMAND ${CMAKE_COMMAND} -DSOURCE=${WORK} -DCOPIED=${file} -DTO=${WORK}/copy -DSTRICT=ON -P
            ${CMAKE_CURRENT_LIST_DIR}/copy.cmake
    COMMAND_ERROR_IS_FATAL ANY)
endforeach()
