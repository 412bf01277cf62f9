# What `cmake --install` installs. deploy/packaging holds the files.
include(GNUInstallDirs)

# All programs share one directory, because shoald looks for its helpers next to itself.
install(TARGETS shoal shoald shoal-dataplane shoal-log RUNTIME COMPONENT shoal)
install(PROGRAMS $<TARGET_FILE_DIR:shoald>/shoal-state TYPE BIN COMPONENT shoal)  # a symbolic link

# shoald loads prometheus-cpp from lib/shoal, so it does not depend on the distribution's version.
# The build tree has no such copy, and there the loader finds the system's library.
set_target_properties(shoald PROPERTIES
  INSTALL_RPATH "${SHOAL_DAEMON_RPATH}" BUILD_WITH_INSTALL_RPATH TRUE)
if(NOT SHOAL_SANITIZE)
  set_target_properties(shoal-dataplane PROPERTIES SKIP_BUILD_RPATH TRUE)  # It has libstdc++ inside.
endif()
file(REAL_PATH "${SHOAL_PROMETHEUS}" prometheus_file)
execute_process(COMMAND ${CMAKE_COMMAND} -E env LC_ALL=C ${CMAKE_READELF} --dynamic "${prometheus_file}"
                OUTPUT_VARIABLE prometheus_dynamic COMMAND_ERROR_IS_FATAL ANY)
cmake_path(SET private_libraries NORMALIZE "${CMAKE_INSTALL_BINDIR}/../lib/shoal")
if(prometheus_dynamic MATCHES "soname: \\[([^]]+)\\]")
  install(FILES "${prometheus_file}" DESTINATION "${private_libraries}" RENAME "${CMAKE_MATCH_1}"
    COMPONENT shoal)
endif()
install(FILES ${SHOAL_LIBSTDCXX} DESTINATION "${private_libraries}" COMPONENT shoal)

# Podman searches lib/cni below /usr and /usr/local, and Debian keeps its CNI plugins there. The
# example stays out of /etc/cni/net.d, where a runtime could take it as its default network.
cmake_path(SET cni_plugins NORMALIZE "${CMAKE_INSTALL_BINDIR}/../lib/cni")
install(TARGETS shoal-cni RUNTIME DESTINATION "${cni_plugins}" COMPONENT shoal)
install(FILES deploy/packaging/shoal.conflist DESTINATION "${CMAKE_INSTALL_DATADIR}/shoal/cni"
  COMPONENT shoal)

# The same program is the netavark plugin. Podman takes the driver's name from the file's.
cmake_path(SET netavark_plugins NORMALIZE "${CMAKE_INSTALL_BINDIR}/../lib/netavark")
file(MAKE_DIRECTORY "${CMAKE_BINARY_DIR}/netavark")
file(CREATE_LINK ../cni/shoal-cni "${CMAKE_BINARY_DIR}/netavark/shoal" SYMBOLIC)
install(FILES "${CMAKE_BINARY_DIR}/netavark/shoal" DESTINATION "${netavark_plugins}" COMPONENT shoal)

install(FILES deploy/monitoring/alerts.yml deploy/monitoring/dashboard.json deploy/monitoring/prometheus.yml
  DESTINATION "${CMAKE_INSTALL_DATADIR}/shoal/monitoring" COMPONENT shoal)

install(CODE "
  set(shoal_bindir [[${CMAKE_INSTALL_BINDIR}]])
  set(shoal_datadir [[${CMAKE_INSTALL_DATADIR}]])
  set(shoal_mandir [[${CMAKE_INSTALL_MANDIR}]])
  set(shoal_sysconfdir [[${CMAKE_INSTALL_SYSCONFDIR}]])
  set(shoal_programs [[${CMAKE_RUNTIME_OUTPUT_DIRECTORY}]])
  set(shoal_emulator [[${CMAKE_CROSSCOMPILING_EMULATOR}]])
  include([[${CMAKE_SOURCE_DIR}/deploy/packaging/install.cmake]])" COMPONENT shoal)
