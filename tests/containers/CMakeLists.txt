find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME long_container_comparison
  COMMAND ${Python3_EXECUTABLE} -B -u ${CMAKE_CURRENT_SOURCE_DIR}/container_search.py --no-shrink)
set_tests_properties(long_container_comparison PROPERTIES LABELS swarm TIMEOUT 3600
  RUN_SERIAL TRUE SKIP_RETURN_CODE 77 ENVIRONMENT "SHOAL_BIN_DIR=${CMAKE_BINARY_DIR}/bin")
add_test(NAME container_verdicts
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/verdicts_test.py)
set_tests_properties(container_verdicts PROPERTIES LABELS style TIMEOUT 120)
