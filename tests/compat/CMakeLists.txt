# The compatibility promises (docs/reference/compatibility.md).
find_package(Python3 REQUIRED COMPONENTS Interpreter)
function(shoal_compat_test name label timeout)
  add_test(NAME compat_${name} COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py -v)
  set_tests_properties(compat_${name} PROPERTIES LABELS ${label} TIMEOUT ${timeout} SKIP_RETURN_CODE 77
    ENVIRONMENT "SHOAL_BIN_DIR=${CMAKE_BINARY_DIR}/bin")
endfunction()
shoal_compat_test(surface unit 300)
shoal_compat_test(fixture cluster 1200)
set_property(TEST compat_fixture APPEND PROPERTY ENVIRONMENT SHOAL_QUICK=1)
set_tests_properties(compat_fixture PROPERTIES COST 200)  # The longest test of its part begins first.
add_test(NAME compat_fixture_slow
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/fixture_test.py -v -k LargeStoredData)
set_tests_properties(compat_fixture_slow PROPERTIES LABELS upgrade TIMEOUT 3600 SKIP_RETURN_CODE 77
  ENVIRONMENT "SHOAL_BIN_DIR=${CMAKE_BINARY_DIR}/bin")
shoal_compat_test(responses upgrade 600)
shoal_compat_test(side_fixtures upgrade 3600)
shoal_compat_test(stored_settings upgrade 1200)
# The first of these also builds the previous release, in up to two hours.
shoal_compat_test(upgrade upgrade 10800)
shoal_compat_test(upgrade_streams upgrade 8100)
shoal_compat_test(sites_upgrade upgrade 8100)
shoal_compat_test(resume_upgrade upgrade 8100)
# Tests that use the same fixture's lab take turns anyway, and would spend their time limit waiting.
set_tests_properties(compat_upgrade compat_upgrade_streams compat_sites_upgrade compat_resume_upgrade
  compat_fixture_slow compat_side_fixtures compat_stored_settings PROPERTIES RESOURCE_LOCK released_build)
