# In the build folder, `cpack -G DEB` makes librollcallX.Y (as in the soname), librollcall-dev and
# rollcall-tools; `cpack -G TGZ` makes one archive. script/packages does this and tries the
# packages.
set(CPACK_PACKAGE_NAME rollcall)
set(CPACK_PACKAGE_VERSION ${PROJECT_VERSION})
set(CPACK_PACKAGE_CONTACT "the rollcall authors <rollcall@localhost>")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "${PROJECT_DESCRIPTION}")
set(CPACK_RESOURCE_FILE_LICENSE ${PROJECT_SOURCE_DIR}/LICENSE)
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_COMPONENTS_ALL runtime development tools)
if(TARGET rollcall_gateway_component)
  get_directory_property(rollcall_boost DIRECTORY server/gateway DEFINITION boost_series)
  list(APPEND CPACK_COMPONENTS_ALL gateway)
endif()
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_SECTION libs)
set(CPACK_PRE_BUILD_SCRIPTS ${CMAKE_CURRENT_LIST_DIR}/rollcall_bundle.cmake)

# CPack's own shlibs files would also offer the private libraries of the tools to other packages.
file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/debian/shlibs
     CONTENT "librollcall ${rollcall_soversion} librollcall${rollcall_soversion} (= ${PROJECT_VERSION})\n")
set(CPACK_DEBIAN_RUNTIME_PACKAGE_CONTROL_EXTRA ${PROJECT_BINARY_DIR}/debian/shlibs)
# dpkg-shlibdeps does not know the libstdc++ of a compiler that is no Debian package.
set(libstdcxx_release 16)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  string(REGEX MATCH "^[0-9]+" libstdcxx_release ${CMAKE_CXX_COMPILER_VERSION})
endif()
set(CPACK_DEBIAN_RUNTIME_PACKAGE_DEPENDS "libstdc++6 (>= ${libstdcxx_release})")

set(CPACK_DEBIAN_RUNTIME_PACKAGE_NAME librollcall${rollcall_soversion})
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_NAME librollcall-dev)
set(CPACK_DEBIAN_TOOLS_PACKAGE_NAME rollcall-tools)
set(CPACK_COMPONENT_RUNTIME_DESCRIPTION "distributed presence tracking: shared library")
set(CPACK_COMPONENT_DEVELOPMENT_DESCRIPTION "distributed presence tracking: headers, archive, simulation")
set(CPACK_COMPONENT_TOOLS_DESCRIPTION "distributed presence tracking: programs")
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_SHLIBDEPS OFF)
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_DEPENDS
    "librollcall${rollcall_soversion} (= ${PROJECT_VERSION}), libcaf-dev, libfmt-dev, libssl-dev")
set(CPACK_DEBIAN_GATEWAY_PACKAGE_NAME librollcall-gateway-dev)
set(CPACK_COMPONENT_GATEWAY_DESCRIPTION "distributed presence tracking: gateway for browsers, as a library")
set(CPACK_DEBIAN_GATEWAY_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_GATEWAY_PACKAGE_SHLIBDEPS OFF)
set(CPACK_DEBIAN_GATEWAY_PACKAGE_DEPENDS
    "librollcall-dev (= ${PROJECT_VERSION}), libboost-json${rollcall_boost}-dev")
# Up to 1.0.0, that package had the gateway's headers.
set(CPACK_DEBIAN_GATEWAY_PACKAGE_REPLACES "librollcall-dev (<= 1.0.0)")
set(CPACK_DEBIAN_TOOLS_PACKAGE_SECTION net)
set(CPACK_DEBIAN_TOOLS_PACKAGE_RECOMMENDS "openssl, ca-certificates")

install(FILES ${PROJECT_SOURCE_DIR}/LICENSE DESTINATION ${CMAKE_INSTALL_DOCDIR} COMPONENT development
        RENAME copyright)
if(TARGET rollcall_program)
  set(install_prefix "\${CMAKE_INSTALL_PREFIX}") # An absolute directory replaces it.
  cmake_path(APPEND install_prefix "${CMAKE_INSTALL_MANDIR}" man1 OUTPUT_VARIABLE installed_man_pages)
  cmake_path(APPEND install_prefix "${CMAKE_INSTALL_BINDIR}" rollcall OUTPUT_VARIABLE installed_program)
  # Manual pages are made from the --help texts when rollcall is
  # installed.
  install(CODE "
    set(BIN \"${CMAKE_RUNTIME_OUTPUT_DIRECTORY}\")
    set(VERSION ${PROJECT_VERSION})
    set(CERTS \"${PROJECT_SOURCE_DIR}/script/certs\")
    set(TO \"\$ENV{DESTDIR}${installed_man_pages}\")
    include(\"${PROJECT_SOURCE_DIR}/packaging/man.cmake\")" COMPONENT tools)
  # The service starts the program of this installation, whose prefix is known now only.
  install(CODE "
    set(PROGRAM \"${installed_program}\")
    configure_file(\"${PROJECT_SOURCE_DIR}/packaging/rollcall.service.in\"
                   \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/lib/systemd/system/rollcall.service\"
                   @ONLY)" COMPONENT tools)
  install(FILES ${PROJECT_SOURCE_DIR}/packaging/rollcall.socket
          DESTINATION lib/systemd/system COMPONENT tools)
  install(FILES ${PROJECT_SOURCE_DIR}/packaging/rollcall.default
                ${PROJECT_SOURCE_DIR}/packaging/prometheus/rules.yml
                ${PROJECT_SOURCE_DIR}/packaging/prometheus/dashboard.json
          DESTINATION share/doc/rollcall-tools COMPONENT tools)
endif()
include(CPack)
