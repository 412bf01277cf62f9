find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME long_container_comparison
  COMMAND ${Python3_EXECUTABLE} -B -u ${CMAKE_CURRENT_SOURCE_DIR}/container_search.py --no-shrink)
add_test(NAME long_container_changes COMMAND ${Python3_EXECUTABLE} -B -u
  ${CMAKE_CURRENT_SOURCE_DIR}/container_search.py --no-shrink --seeds 101-125)
add_test(NAME long_container_sharing COMMAND ${Python3_EXECUTABLE} -B -u
  ${CMAKE_CURRENT_SOURCE_DIR}/container_search.py --no-shrink --seeds 201-225)
set_tests_properties(long_container_comparison long_container_changes long_container_sharing
  PROPERTIES LABELS swarm TIMEOUT 3600
  RUN_SERIAL TRUE SKIP_RETURN_CODE 77 ENVIRONMENT "SHOAL_BIN_DIR=${CMAKE_BINARY_DIR}/bin")
add_test(NAME container_verdicts
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/verdicts_test.py)
set_tests_properties(container_verdicts PROPERTIES LABELS style TIMEOUT 120)
