# The test of tests/run itself.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME run_self_test COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/run_test.py)
set_tests_properties(run_self_test PROPERTIES LABELS style TIMEOUT 300 SKIP_RETURN_CODE 77)
