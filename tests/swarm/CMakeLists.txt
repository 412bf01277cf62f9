find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME long_swarm COMMAND ${Python3_EXECUTABLE} -B -u ${CMAKE_CURRENT_SOURCE_DIR}/swarm_test.py)
add_test(NAME long_swarm_faults
  COMMAND ${Python3_EXECUTABLE} -B -u ${CMAKE_CURRENT_SOURCE_DIR}/fault_search.py --no-shrink)
set_tests_properties(long_swarm long_swarm_faults PROPERTIES LABELS swarm TIMEOUT 3600
  RUN_SERIAL TRUE SKIP_RETURN_CODE 77 ENVIRONMENT "SHOAL_BIN_DIR=${CMAKE_BINARY_DIR}/bin")
# The comparison itself and its list of differences need no cluster.
add_test(NAME swarm_comparison COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/compare_test.py)
add_test(NAME swarm_outages
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/outages_test.py)
set_tests_properties(swarm_comparison swarm_outages PROPERTIES LABELS style TIMEOUT 120)
