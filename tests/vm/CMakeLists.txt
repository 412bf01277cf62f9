# Clusters of virtual machines in deploy/vm. They need root, and they run alone because emulation uses every CPU.
# The long tier runs most cases as one test, so that they share the machines. CI runs two cases.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME vm COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/all.py)
set_tests_properties(vm PROPERTIES LABELS vm TIMEOUT 2400)
add_test(NAME vm_short COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/overlay_test.py
  Overlay.test_names_and_traffic_in_both_families Containers)
set_tests_properties(vm_short PROPERTIES LABELS vm-short TIMEOUT 900)
# This case needs machines that are in no cluster, so it boots its own.
add_test(NAME vm_migration COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/migration_test.py)
set_tests_properties(vm_migration PROPERTIES LABELS vm TIMEOUT 2400)
# These test deploy/vm itself, each on machines of its own.
foreach(name IN ITEMS guide kernels light servers state)
  add_test(NAME vm_${name} COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/tool/${name}_test.py)
  set_tests_properties(vm_${name} PROPERTIES LABELS vm TIMEOUT 3600)
endforeach()
set_tests_properties(vm_servers PROPERTIES LABELS systemd)
set_tests_properties(vm vm_short vm_migration vm_guide vm_kernels vm_light vm_servers vm_state
  PROPERTIES RUN_SERIAL TRUE SKIP_RETURN_CODE 77
  ENVIRONMENT "SHOAL_BIN_DIR=${CMAKE_BINARY_DIR}/bin")
# The same suites run on both tools. CI leaves out their @slow cases.
foreach(name IN ITEMS verbs etcd)
  set(suite ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/tool/${name}_test.py)
  add_test(NAME cluster_lab_${name} COMMAND ${suite} OnTheLab)
  add_test(NAME slow_lab_${name} COMMAND ${suite} OnTheLab)
  add_test(NAME vm_${name} COMMAND ${suite} OnMachines)
  set_tests_properties(cluster_lab_${name} PROPERTIES LABELS cluster TIMEOUT 900
    ENVIRONMENT_MODIFICATION SHOAL_QUICK=set:1)
  set_tests_properties(slow_lab_${name} PROPERTIES LABELS slow TIMEOUT 900)
  set_tests_properties(vm_${name} PROPERTIES LABELS vm TIMEOUT 5400 RUN_SERIAL TRUE)
  set_tests_properties(cluster_lab_${name} slow_lab_${name} vm_${name} PROPERTIES SKIP_RETURN_CODE 77
    ENVIRONMENT "SHOAL_BIN_DIR=${CMAKE_BINARY_DIR}/bin")
endforeach()
add_test(NAME vm_arguments COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/tool/arguments_test.py)
add_test(NAME vm_parts COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/tool/parts_test.py)
add_test(NAME vm_discovery COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/discovery.py)
set_tests_properties(vm_arguments vm_parts vm_discovery PROPERTIES LABELS unit TIMEOUT 60)
