find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME long_compose COMMAND ${CMAKE_SOURCE_DIR}/tests/cluster/with-new-clients
  ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/project_search.py)
set_tests_properties(long_compose PROPERTIES LABELS swarm TIMEOUT 3600
  RUN_SERIAL TRUE SKIP_RETURN_CODE 77 ENVIRONMENT "SHOAL_BIN_DIR=${CMAKE_BINARY_DIR}/bin")
add_test(NAME compose_comparison
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/verdict_test.py)
set_tests_properties(compose_comparison PROPERTIES LABELS unit TIMEOUT 60)
