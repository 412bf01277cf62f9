# The compatibility promises (docs/reference/compatibility.md).
find_package(Python3 REQUIRED COMPONENTS Interpreter)
function(shoal_compat_test name label timeout)
  add_test(NAME compat_${name} COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py -v)
  set_tests_properties(compat_${name} PROPERTIES LABELS ${label} TIMEOUT ${timeout} SKIP_RETURN_CODE 77
    ENVIRONMENT "SHOAL_BIN_DIR=${CMAKE_BINARY_DIR}/bin")
endfunction()
shoal_compat_test(surface unit 300)
shoal_compat_test(fixture cluster 900)
set_property(TEST compat_fixture APPEND PROPERTY ENVIRONMENT SHOAL_QUICK=1)
set_tests_properties(compat_fixture PROPERTIES COST 200)  # The longest test of its part begins first.
add_test(NAME compat_fixture_slow
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/fixture_test.py -v -k LargeStoredData)
set_tests_properties(compat_fixture_slow PROPERTIES LABELS upgrade TIMEOUT 1800 SKIP_RETURN_CODE 77
  ENVIRONMENT "SHOAL_BIN_DIR=${CMAKE_BINARY_DIR}/bin")
shoal_compat_test(responses upgrade 600)
# The first run also builds the releases, with up to two hours for each.
shoal_compat_test(upgrade upgrade 32400)
shoal_compat_test(side_fixtures upgrade 16200)
shoal_compat_test(pinning_upgrade upgrade 8100)
shoal_compat_test(upgrade_streams upgrade 32400)
shoal_compat_test(exec_upgrade upgrade 16200)
shoal_compat_test(docker_upgrade upgrade 32400)
shoal_compat_test(file_upgrade upgrade 8100)
shoal_compat_test(rebalance_upgrade upgrade 16200)
shoal_compat_test(handover_upgrade upgrade 8100)
shoal_compat_test(slots_upgrade upgrade 8100)
shoal_compat_test(deploy_upgrade upgrade 8100)
shoal_compat_test(sites_upgrade upgrade 8100)
shoal_compat_test(supply_upgrade upgrade 8100)
shoal_compat_test(failures_upgrade upgrade 8100)
shoal_compat_test(serving_upgrade upgrade 8100)
shoal_compat_test(lease_upgrade upgrade 8100)
shoal_compat_test(resume_upgrade upgrade 8100)
shoal_compat_test(autolock_upgrade upgrade 8100)
shoal_compat_test(log_upgrade upgrade 8100)
shoal_compat_test(network_upgrade upgrade 8100)
shoal_compat_test(policy_upgrade upgrade 8100)
shoal_compat_test(task_access_upgrade upgrade 8100)
shoal_compat_test(task_features_upgrade upgrade 8100)
set_tests_properties(compat_upgrade compat_docker_upgrade compat_pinning_upgrade compat_upgrade_streams
  compat_log_upgrade compat_exec_upgrade compat_file_upgrade compat_rebalance_upgrade compat_handover_upgrade
  compat_deploy_upgrade compat_slots_upgrade compat_failures_upgrade compat_task_access_upgrade
  compat_network_upgrade compat_policy_upgrade compat_task_features_upgrade compat_side_fixtures
  compat_serving_upgrade compat_sites_upgrade compat_supply_upgrade compat_fixture_slow
  compat_lease_upgrade compat_autolock_upgrade compat_resume_upgrade PROPERTIES RESOURCE_LOCK released_build)
