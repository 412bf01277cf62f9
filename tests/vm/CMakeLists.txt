# Whole clusters of virtual machines in deploy/vm, label vm: they need root, and the machine for
# themselves. One test runs all cases, as they share the machines.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME vm COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/all.py)
set_tests_properties(vm PROPERTIES LABELS vm TIMEOUT 2400 RUN_SERIAL TRUE SKIP_RETURN_CODE 77
  ENVIRONMENT "SHOAL_BIN_DIR=${CMAKE_BINARY_DIR}/bin")
