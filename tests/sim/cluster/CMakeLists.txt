shoal_library(cluster_sim_engine SHELL HOT FOLDERS engine DEPS gossip_sim_world base_runtime)
shoal_library(cluster_sim_fakes SHELL FOLDERS fakes
  DEPS cluster_sim_engine manager_server proto_diagnostics worker_runtime)
shoal_library(cluster_sim_search SHELL FOLDERS search DEPS base_types)
shoal_test(cluster_sim_search_test FOLDERS search DEPS cluster_sim_search)
shoal_library(cluster_sim_runs SHELL FOLDERS . EXCEPT link_hooks.cc ALONE main.cc
  DEPS cluster_sim_fakes cluster_sim_search node_membership worker_dataplane_process)

# Every symbol that is named in link_hooks.cc is redirected to that file.
shoal_wrap_options(symbols link_hooks.cc "_ZN|crypto_")
target_link_options(cluster_sim_runs INTERFACE ${symbols})
if(NOT SHOAL_SANITIZE)  # Sanitizers bring their own allocator.
  target_link_libraries(cluster_sim_runs INTERFACE PkgConfig::jemalloc)
endif()
shoal_executable(cluster_sim SOURCES link_hooks.cc DEPS cluster_sim_runs)

function(cluster_sim_test name label)
  add_test(NAME ${name} COMMAND cluster_sim ${ARGN})
  set_tests_properties(${name} PROPERTIES LABELS ${label} TIMEOUT ${SHOAL_TEST_TIMEOUT})
endfunction()
set(expect --expect ${CMAKE_CURRENT_SOURCE_DIR}/expected_failures.txt)
cluster_sim_test(cluster_sim unit --seeds 90 --coverage ${expect})
cluster_sim_test(cluster_sim_many slow --seeds 2000 --shrink ${expect})
cluster_sim_test(cluster_sim_large slow --seed 2001 --seeds 100 --max-hosts 50 ${expect})
set_tests_properties(cluster_sim_many cluster_sim_large PROPERTIES TIMEOUT 3600)
cluster_sim_test(cluster_sim_trials slow --scenario trial-restore --seeds 2000)
set_tests_properties(cluster_sim_trials PROPERTIES TIMEOUT 3600)
cluster_sim_test(cluster_sim_1000_hosts slow --scenario large-cluster --hosts 1000)
set_tests_properties(cluster_sim_1000_hosts PROPERTIES TIMEOUT 3600 RUN_SERIAL ON)
cluster_sim_test(cluster_sim_busy_managers slow --scenario busy-managers --hosts 200)
set_tests_properties(cluster_sim_busy_managers PROPERTIES TIMEOUT 3600)
file(GLOB groups CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/scenarios/*.cc)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${groups})
foreach(group IN LISTS groups)
  file(READ ${group} text)
  string(REGEX REPLACE ".*_scenarios\\(\\) {" "" text "${text}")
  string(REGEX MATCHALL "{\"[a-z0-9-]+" names "${text}")
  list(TRANSFORM names REPLACE "[{\"]" "")
  set(seeds 10)
  if(group MATCHES "(bounds|growth|scale).cc$")
    set(seeds 1)  # A busy leader is as expensive to simulate as to run.
  endif()
  foreach(scenario IN LISTS names)
    cluster_sim_test(cluster_sim.${scenario} unit --scenario ${scenario} --seeds ${seeds})
  endforeach()
endforeach()

# Under callgrind, the scenario also counts instructions (work_meter.h).
set(run_growth "")
if(NOT SHOAL_SANITIZE)
  set(run_growth valgrind --quiet --tool=callgrind --instr-atstart=no --compress-strings=no
                 --callgrind-out-file=growth.%p)
  add_test(NAME cluster_sim_instructions
    COMMAND ${run_growth} $<TARGET_FILE:cluster_sim> --scenario growth)
  set_tests_properties(cluster_sim_instructions PROPERTIES LABELS slow TIMEOUT 900)
endif()

# The simulator is built once more for each bug in mutants/. The patched copy of a source comes
# first on the linker's command line, so its definitions win over those in the libraries.
file(GLOB patches CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/mutants/*.patch)
foreach(patch IN LISTS patches)
  get_filename_component(mutant ${patch} NAME_WE)
  file(STRINGS ${patch} target REGEX "^\\+\\+\\+ b/" LIMIT_COUNT 1)
  string(REPLACE "+++ b/" "${CMAKE_SOURCE_DIR}/" source "${target}")
  add_custom_command(OUTPUT ${mutant}.cc
    COMMAND patch --silent --fuzz=0 --output=${mutant}.cc ${source} ${patch}
    DEPENDS ${source} ${patch} COMMENT "Planting ${mutant}" VERBATIM)
  set(program cluster_mutant_${mutant})
  add_executable(${program} EXCLUDE_FROM_ALL ${CMAKE_CURRENT_BINARY_DIR}/${mutant}.cc
    $<TARGET_OBJECTS:cluster_sim>)
  shoal_precompiled_headers(${program} shell)
  # A planted bug may leave a variable unused, or draw another warning.
  target_compile_options(${program} PRIVATE -w)
  target_link_libraries(${program} PRIVATE cluster_sim_runs)
  target_link_options(${program} PRIVATE LINKER:--allow-multiple-definition)
  set_target_properties(${program} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR})
  add_dependencies(mutants ${program} cluster_sim)
  # The test passes only if the simulator reports each violation that the patch names.
  file(STRINGS ${patch} expected REGEX "^Violation: ")
  list(TRANSFORM expected REPLACE "Violation: " "")
  # A patch may name a scenario that shows the bug. Otherwise the random runs have to.
  file(STRINGS ${patch} scenario REGEX "^Scenario: " LIMIT_COUNT 1)
  if(scenario)
    string(REPLACE "Scenario: " "" scenario "${scenario}")
    add_test(NAME ${program}
      COMMAND ${run_${scenario}} $<TARGET_FILE:${program}> --scenario ${scenario})
    set_tests_properties(${program} PROPERTIES PASS_REGULAR_EXPRESSION "${expected}")
  else()
    add_test(NAME ${program} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/catch-mutant
      $<TARGET_FILE:${program}> $<TARGET_FILE:cluster_sim> ${expected})
  endif()
  set_tests_properties(${program} PROPERTIES LABELS mutants)
endforeach()
