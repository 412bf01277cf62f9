# What `cmake --install` installs. deploy/packaging holds the files.
include(GNUInstallDirs)

# All programs share one directory, because shoald looks for its helpers next to itself.
install(TARGETS shoal shoald shoal-dataplane shoal-log RUNTIME COMPONENT shoal)
install(PROGRAMS $<TARGET_FILE_DIR:shoald>/shoal-state TYPE BIN COMPONENT shoal)  # a symbolic link

# shoald loads prometheus-cpp from lib/shoal, so it does not depend on the distribution's version.
# The build tree has no such directory, and there the loader finds the system's library.
set_target_properties(shoald PROPERTIES
  INSTALL_RPATH "$ORIGIN/../lib/shoal" BUILD_WITH_INSTALL_RPATH TRUE)
file(REAL_PATH "${SHOAL_PROMETHEUS}" prometheus_file)
execute_process(COMMAND ${CMAKE_COMMAND} -E env LC_ALL=C ${CMAKE_READELF} --dynamic "${prometheus_file}"
                OUTPUT_VARIABLE prometheus_dynamic COMMAND_ERROR_IS_FATAL ANY)
cmake_path(SET private_libraries NORMALIZE "${CMAKE_INSTALL_BINDIR}/../lib/shoal")
if(prometheus_dynamic MATCHES "soname: \\[([^]]+)\\]")
  install(FILES "${prometheus_file}" DESTINATION "${private_libraries}" RENAME "${CMAKE_MATCH_1}"
    COMPONENT shoal)
endif()

# A GCC that is not the distribution's needs its own libstdc++, which other hosts lack, so that goes
# into lib/shoal too. Linking it statically would give shoald two copies, because prometheus-cpp,
# Snappy and jemalloc load the shared one.
execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-file-name=libstdc++.so.6
                OUTPUT_VARIABLE libstdcxx OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
if(IS_ABSOLUTE "${libstdcxx}" AND NOT CMAKE_CROSSCOMPILING)
  file(REAL_PATH "${libstdcxx}" libstdcxx)
  if(NOT libstdcxx MATCHES "^(/usr)?/lib")
    set(stripped ${CMAKE_BINARY_DIR}/libstdc++.so.6)
    execute_process(COMMAND ${CMAKE_STRIP} --strip-unneeded -o "${stripped}" "${libstdcxx}"
                    COMMAND_ERROR_IS_FATAL ANY)
    install(FILES "${stripped}" DESTINATION "${private_libraries}" COMPONENT shoal)
  endif()
endif()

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
