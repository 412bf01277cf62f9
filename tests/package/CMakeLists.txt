# Tests of the package that install nothing on the host and need no network.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
# A sanitized build is never packaged.
if(NOT SHOAL_SANITIZE)
  foreach(name IN ITEMS contents script abi hardening apt_locks toolchain)
    add_test(NAME package_${name} COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py)
    set_tests_properties(package_${name} PROPERTIES LABELS package TIMEOUT 900 SKIP_RETURN_CODE 77
      ENVIRONMENT "SHOAL_BIN_DIR=${CMAKE_BINARY_DIR}/bin;SHOAL_CXX=${CMAKE_CXX_COMPILER}")
  endforeach()
  set_tests_properties(package_contents PROPERTIES COST 100)  # It is long, so it begins first.
endif()
if(CMAKE_CROSSCOMPILING)
  set_tests_properties(package_abi PROPERTIES LABELS arm64)
endif()

include(systems.cmake)
