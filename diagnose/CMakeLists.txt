set(vocabulary ${CMAKE_CURRENT_BINARY_DIR}/vocabulary.cc)
add_custom_target(bugreport_vocabulary BYPRODUCTS ${vocabulary} VERBATIM
  COMMENT "Collecting the words of the daemon's messages"
  COMMAND ${CMAKE_COMMAND} -DSOURCE_DIR=${CMAKE_SOURCE_DIR} -DOUTPUT=${vocabulary}
          -P ${CMAKE_CURRENT_SOURCE_DIR}/bugreport/vocabulary.cmake)
# Only the command line links the bug report.
shoal_library(diagnose_bugreport SHELL FOLDERS bugreport ALONE ${vocabulary}
  DEPS api_view shoal_libarchive)
add_dependencies(diagnose_bugreport bugreport_vocabulary)

shoal_library(diagnose_core PURE SOURCES verdict/host/kernel_limits.cc DEPS base_types)
shoal_library(diagnose_observe SHELL FOLDERS observe DEPS diagnose)
shoal_library(diagnose SHELL FOLDERS . DEPS api_backend diagnose_core)

shoal_test(diagnose_test FOLDERS . DEPS diagnose_bugreport diagnose_observe)
