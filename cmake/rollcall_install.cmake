# After `cmake --install`, projects use find_package(rollcall) and link rollcall::rollcall, or use
# pkg-config. The components are those of the Debian packages: runtime (librollcall and the number of
# its soname), development (librollcall-dev), tools.
include(CMakePackageConfigHelpers)

set(package_dir ${CMAKE_INSTALL_LIBDIR}/cmake/rollcall)
set(kinds ${rollcall_kinds})
list(TRANSFORM kinds PREPEND rollcall_)
install(TARGETS ${kinds} rollcall_testing rollcall_host EXPORT rollcall-targets
        ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT development
        LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT runtime
                NAMELINK_COMPONENT development)
install(EXPORT rollcall-targets NAMESPACE rollcall:: DESTINATION ${package_dir}
        COMPONENT development)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/include/rollcall ${PROJECT_BINARY_DIR}/generated/rollcall
        DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} COMPONENT development FILES_MATCHING PATTERN "*.hpp")
rollcall_statics_option(statics_option [[${CMAKE_CURRENT_LIST_DIR}]])
configure_package_config_file(${CMAKE_CURRENT_LIST_DIR}/rollcall-config.cmake.in
                              ${PROJECT_BINARY_DIR}/rollcall-config.cmake
                              INSTALL_DESTINATION ${package_dir})
# A project that asks for 0.17 finds a later release, too.
write_basic_package_version_file(${PROJECT_BINARY_DIR}/rollcall-config-version.cmake
                                 COMPATIBILITY AnyNewerVersion)
install(FILES ${PROJECT_BINARY_DIR}/rollcall-config.cmake
              ${PROJECT_BINARY_DIR}/rollcall-config-version.cmake
              ${CMAKE_CURRENT_LIST_DIR}/FindCAF.cmake ${CMAKE_CURRENT_LIST_DIR}/caf_statics.map
              ${CMAKE_CURRENT_LIST_DIR}/rollcall_settings.cmake ${CMAKE_CURRENT_LIST_DIR}/rollcall_target.cmake
        DESTINATION ${package_dir} COMPONENT development)

# With relative directories, the installation can be moved. An absolute one replaces the prefix in APPEND.
if(IS_ABSOLUTE "${CMAKE_INSTALL_LIBDIR}")
  set(pc_prefix "${CMAKE_INSTALL_PREFIX}")
else()
  file(RELATIVE_PATH pc_to_prefix /${CMAKE_INSTALL_LIBDIR}/pkgconfig /)
  string(REGEX REPLACE "/$" "" pc_prefix "\${pcfiledir}/${pc_to_prefix}")
endif()
set(pc_root "\${prefix}")
cmake_path(APPEND pc_root "${CMAKE_INSTALL_LIBDIR}" OUTPUT_VARIABLE pc_libdir)
cmake_path(APPEND pc_root "${CMAKE_INSTALL_INCLUDEDIR}" OUTPUT_VARIABLE pc_includedir)
if(ROLLCALL_FIRST_TYPE_ID)
  set(pc_definitions " -DROLLCALL_FIRST_TYPE_ID=${ROLLCALL_FIRST_TYPE_ID}")
endif()
if(CAF_VERSION VERSION_LESS 1)
  string(APPEND pc_definitions " -D_GLIBCXX_NO_ASSERTIONS") # see FindCAF.cmake
endif()
# CAF has no pkg-config file, so ours names its directories if the compiler does not search them.
get_target_property(caf_is_installed CAF::core IMPORTED)
if(caf_is_installed AND CAF_HEADERS AND NOT CAF_HEADERS IN_LIST CMAKE_CXX_IMPLICIT_INCLUDE_DIRECTORIES)
  set(pc_caf_headers " -I${CAF_HEADERS}")
  get_target_property(caf_library CAF::core LOCATION)
  # This searches only if the target has no location, as with Conan.
  cmake_path(GET CAF_HEADERS PARENT_PATH caf_prefix)
  find_library(caf_library caf_core PATHS ${caf_prefix} PATH_SUFFIXES lib lib64 NO_DEFAULT_PATH NO_CACHE)
  if(caf_library)
    cmake_path(GET caf_library PARENT_PATH caf_libraries)
    set(pc_caf_libraries " -L${caf_libraries} -Wl,-rpath,${caf_libraries}")
  endif()
endif()
if(CMAKE_SYSTEM_NAME STREQUAL "Linux" AND CMAKE_CXX_COMPILER_ID STREQUAL "Clang") # see rollcall_clang_programs
  set(script " -Wl,--version-script=\${libdir}/cmake/rollcall/caf_statics.map")
  if(TARGET rollcall_shared)
    set(pc_static "${script}")
  else() # -lrollcall links the static library even without --static
    string(APPEND pc_caf_libraries "${script}")
  endif()
endif()
configure_file(${CMAKE_CURRENT_LIST_DIR}/rollcall.pc.in ${PROJECT_BINARY_DIR}/rollcall.pc @ONLY)
install(FILES ${PROJECT_BINARY_DIR}/rollcall.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig
        COMPONENT development)

# The component host.
install(DIRECTORY ${PROJECT_SOURCE_DIR}/base ${PROJECT_SOURCE_DIR}/host
        DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/rollcall-host COMPONENT development FILES_MATCHING PATTERN "*.hpp")

# An optional component: find_package(rollcall COMPONENTS simulation), and link
# rollcall::simulation. The headers of the pure layers that its own ones reach are installed, too,
# in a folder that only this component uses.
if(TARGET rollcall_simulation)
  install(TARGETS rollcall_simulation EXPORT rollcall-simulation-targets
          ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT development)
  install(EXPORT rollcall-simulation-targets NAMESPACE rollcall:: DESTINATION ${package_dir}
          COMPONENT development)
  set(simulation_dir ${CMAKE_INSTALL_INCLUDEDIR}/rollcall-simulation)
  install(DIRECTORY ${PROJECT_SOURCE_DIR}/sim/include/rollcall DESTINATION ${simulation_dir} COMPONENT development)
  file(GLOB pending RELATIVE ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/sim/include/rollcall/*.hpp)
  set(reached)
  while(pending)
    list(POP_FRONT pending header)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${header})
    file(STRINGS ${PROJECT_SOURCE_DIR}/${header} includes REGEX "^#include \"(sim|cluster|crdt)/")
    list(TRANSFORM includes REPLACE "^[^\"]*\"([^\"]*)\".*" "\\1")
    list(REMOVE_ITEM includes ${reached})
    list(APPEND reached ${includes})
    list(APPEND pending ${includes})
  endwhile()
  foreach(header IN LISTS reached)
    cmake_path(GET header PARENT_PATH layer)
    install(FILES ${PROJECT_SOURCE_DIR}/${header} DESTINATION ${simulation_dir}/${layer} COMPONENT development)
  endforeach()
endif()

foreach(program rollcall_sim rollcall_replay)
  if(ROLLCALL_BUILD_TOOLS AND TARGET ${program})
    install(TARGETS ${program} RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT tools)
  endif()
endforeach()
if(TARGET rollcall_program)
  install(PROGRAMS ${PROJECT_SOURCE_DIR}/script/certs DESTINATION ${CMAKE_INSTALL_BINDIR}
          RENAME rollcall-certs COMPONENT tools)
endif()
