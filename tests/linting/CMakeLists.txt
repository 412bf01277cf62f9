# The linters and their exempt list. See docs/TESTING.md.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME lint COMMAND ${CMAKE_SOURCE_DIR}/tests/lint --build ${CMAKE_BINARY_DIR})
add_test(NAME lint_exempt_list COMMAND ${CMAKE_SOURCE_DIR}/tests/lint --check-exempt)
add_test(NAME lint_self_test COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/lint_test.py)
set_tests_properties(lint_exempt_list lint_self_test PROPERTIES TIMEOUT 300 SKIP_RETURN_CODE 77)
set_tests_properties(lint_exempt_list PROPERTIES LABELS style)
set_tests_properties(lint_self_test PROPERTIES LABELS lint ENVIRONMENT "CXX=${CMAKE_CXX_COMPILER}")
set_tests_properties(lint PROPERTIES LABELS lint TIMEOUT 3600)
