find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME long_swarm COMMAND ${Python3_EXECUTABLE} -B -u ${CMAKE_CURRENT_SOURCE_DIR}/swarm_test.py)
set_tests_properties(long_swarm PROPERTIES LABELS swarm TIMEOUT 3600 RUN_SERIAL TRUE SKIP_RETURN_CODE 77
  ENVIRONMENT "SHOAL_BIN_DIR=${CMAKE_BINARY_DIR}/bin")
# The comparison itself and its list of differences need no cluster.
add_test(NAME swarm_comparison COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/compare_test.py)
set_tests_properties(swarm_comparison PROPERTIES LABELS style TIMEOUT 120)
