shoal_library(lin_checker PURE SOURCES checker.cc search.cc DEPS base_types)
shoal_library(lin_history_file SHELL SOURCES history_file.cc DEPS lin_checker base_types Boost::headers)
shoal_executable(lincheck SOURCES main.cc DEPS lin_history_file)
shoal_test(lin_test OPTIMIZED SOURCES checker_test.cc history_file_test.cc property_test.cc oracle.cc
  DEPS lin_checker lin_history_file base_ports)
add_test(NAME lincheck_cases COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/cases/run $<TARGET_FILE:lincheck>)
set_tests_properties(lincheck_cases PROPERTIES LABELS unit TIMEOUT 60)
