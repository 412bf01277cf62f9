# Tests in Debian root file systems, for the long tier. They need root and the host's Debian mirror.
# They run alone, because two of them measure times and all of them keep the CPUs busy.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
foreach(name IN ITEMS systemd resolved ssh debian13 remote_build install_packages)
  string(REPLACE "_" "-" label ${name})
  add_test(NAME package_${name}
    COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_LIST_DIR}/${name}_test.py)
  set_tests_properties(package_${name} PROPERTIES LABELS ${label} TIMEOUT 7200 RUN_SERIAL TRUE
    SKIP_RETURN_CODE 77 ENVIRONMENT "SHOAL_BUILD_DIR=${CMAKE_BINARY_DIR}")
endforeach()
set_tests_properties(package_remote_build PROPERTIES LABELS debian13)
set_tests_properties(package_resolved PROPERTIES LABELS systemd)
