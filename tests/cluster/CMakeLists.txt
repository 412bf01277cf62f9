# Whole clusters in deploy/lab, label cluster: they need root, and the machine for themselves.
add_subdirectory(load)
add_subdirectory(web)
# A daemon of the next version: it knows one command more.
shoal_executable(shoald_next ALONE programs/next_version.cc ${CMAKE_SOURCE_DIR}/node/main.cc DEPS node)
set_target_properties(shoald_next PROPERTIES OUTPUT_NAME shoald RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin/next)
shoal_executable(dataplane_next
  ALONE programs/next_tunnel_version.cc ${CMAKE_SOURCE_DIR}/worker/dataplane/process/main.cc DEPS worker_dataplane_process)
set_target_properties(dataplane_next PROPERTIES
  OUTPUT_NAME shoal-dataplane RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin/next)
add_dependencies(shoald_next dataplane_next)
# These shift the wall clock of a daemon (fixtures/clocks.py), and hang its disk (stress/hang_faults.py).
foreach(shim IN ITEMS clock_shim stall_shim)
  add_library(${shim} MODULE programs/${shim}.cc)
  target_compile_options(${shim} PRIVATE -fno-sanitize=all)
  target_link_options(${shim} PRIVATE -fno-sanitize=all)
  set_target_properties(${shim} PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
endforeach()
find_package(Python3 REQUIRED COMPONENTS Interpreter)
# file_of_NAME is the path of NAME_test.py, whichever folder holds it.
file(GLOB files CONFIGURE_DEPENDS */*_test.py)
foreach(file IN LISTS files)
  string(REGEX REPLACE "^.*/|_test\\.py$" "" suite ${file})
  if(DEFINED file_of_${suite})
    message(FATAL_ERROR "two cluster suites have the same name: ${file} and ${file_of_${suite}}")
  endif()
  set(file_of_${suite} ${file})
endforeach()
add_test(NAME lab COMMAND ${Python3_EXECUTABLE} -B ${file_of_lab} -v)
set_tests_properties(lab PROPERTIES LABELS netns TIMEOUT 300 COST 1000 SKIP_RETURN_CODE 77)
# Labs live side by side, and a suite mostly waits: several run at once.
set(suites control_socket demotion dns_upstreams
    address advertise returning connectivity isolation crash repair managers roles quorum backup state refusals damage ports gone strangers hostile
    firewall nat_rules vxlan_sources reachability cleanup clones cut_off daemon_down systemd
    readme lifecycle clocks ca_rotation ipv6 fulldisk autolock locked_files versions local config story predefined gwbridge names options plugins
    teardown data_plane encryption live_update injection containers health adoption volumes services ingress secrets logs service_exec tasks
    limits standard_streams stalls effects
    backend input messages many_ports port_ranges port_relay routing load_images pull_images logins runtime links scheduling mounts
    host_access mtu no_ipv6 newer_nft compose stacks updates deploy deployed
    bugreport diagnosis doctor doctor_host flows metrics paths ui unhealthy why
    cni edge_policy fast_path floating floating_ip libnetwork multicast shared_resolver spoofing
    volume_plugins file_updates task_access task_features log_drivers labels beside_swarm
    evictions withdrawals fixed_addresses ipv6_sysctl name_precedence policy_guide policy_pairs trial_restore
    image_supply registries oci_runtime sites site_lines manager_addresses
    vpn applications cluster_script port_forward read_only_socket schedules surroundings_search
    docker_agents maintenance node_removal partition gossip quickstart ledger one_writer second_project
    guestbook expose leases other_nodes surroundings host_bridge releases update_command)
set(docker_suites archives builds cluster containers events habits http images networks runtime services shop socket streams tools versions)
list(TRANSFORM docker_suites PREPEND docker_)
list(APPEND suites ${docker_suites})
# Only the long tier runs these suites.
set(suites_slow certificates chaos dead_node distance failover gossip_keys join_retry load nat real_shop runtimes scale slow_runc
    startup broken_paths hangs shortages lossy_sites policy_paths sites_long snapshot soak source transfer witnesses
    docker_build_inputs long_lists
    project_advice recent_past
    completion docker_habits docker_tools drivers external manifest_shapes migration_limits old_kernel
    own_settings parity plugin_protocol policy_churn rounds spellings trace leaderless_prune
    restored_cluster
    wireguard_gateway bulk_data forwarded_session)
list(REMOVE_ITEM suites ${suites_slow})
# These suites run alone, because they load the machine or say how soon something must have happened.
set(suites_alone transfer failover scale rounds quickstart soak load source bulk_data)

function(shoal_cluster_suite label suite)
  add_test(NAME ${label}_${suite} COMMAND ${Python3_EXECUTABLE} -B ${file_of_${suite}} -v)
  set(environment SHOAL_BIN_DIR=${CMAKE_BINARY_DIR}/bin ${ARGN})
  set_tests_properties(${label}_${suite} PROPERTIES LABELS ${label} TIMEOUT 900 SKIP_RETURN_CODE 77
    ENVIRONMENT "${environment}")
  if(suite IN_LIST suites_alone)
    set_tests_properties(${label}_${suite} PROPERTIES RUN_SERIAL TRUE)
  endif()
endfunction()
# A suite leaves out its @slow cases only if the part `slow` runs the whole suite, so no case is in no tier.
foreach(suite IN LISTS suites)
  file(STRINGS ${file_of_${suite}} markers REGEX "^ *@slow$")
  if(markers)
    shoal_cluster_suite(cluster ${suite} SHOAL_QUICK=1)
    shoal_cluster_suite(slow ${suite})
  else()
    shoal_cluster_suite(cluster ${suite})
  endif()
endforeach()
foreach(suite IN LISTS suites_slow)
  shoal_cluster_suite(slow ${suite})
endforeach()
# The part `smoke` runs one short suite for each main feature.
foreach(suite IN ITEMS readme connectivity encryption managers backup services updates secrets compose
    docker_builds policy_guide floating_ip sites doctor)
  set_property(TEST cluster_${suite} APPEND PROPERTY LABELS smoke)
endforeach()
# The longest suites begin first, so that they do not end last.
foreach(suite IN ITEMS quorum teardown local libnetwork systemd docker_runtime docker_services damage tasks)
  set_tests_properties(cluster_${suite} PROPERTIES COST 100)
endforeach()
# The full-length runs of the long tier. Each has its own label.
foreach(part IN ITEMS calm churn soak chaos load restarts)
  add_test(NAME long_${part} COMMAND ${Python3_EXECUTABLE} -B -u ${CMAKE_CURRENT_SOURCE_DIR}/stress/${part}.py)
  set_tests_properties(long_${part} PROPERTIES LABELS ${part} TIMEOUT 2400 RUN_SERIAL TRUE SKIP_RETURN_CODE 77
    ENVIRONMENT "SHOAL_BIN_DIR=${CMAKE_BINARY_DIR}/bin")
endforeach()
set_tests_properties(long_churn PROPERTIES TIMEOUT 4500)
add_test(NAME churn_verdict COMMAND ${Python3_EXECUTABLE} -B ${file_of_growth})
add_test(NAME idle_clock COMMAND ${Python3_EXECUTABLE} -B ${file_of_idle_clock})
add_test(NAME search_harness COMMAND ${Python3_EXECUTABLE} -B ${file_of_search})
set_tests_properties(churn_verdict idle_clock search_harness PROPERTIES LABELS unit TIMEOUT 60)
add_test(NAME long_density COMMAND ${Python3_EXECUTABLE} -B ${file_of_density} -v)
set_tests_properties(long_density PROPERTIES LABELS density TIMEOUT 2400 RUN_SERIAL TRUE SKIP_RETURN_CODE 77
  ENVIRONMENT "SHOAL_BIN_DIR=${CMAKE_BINARY_DIR}/bin")
add_test(NAME faults_causes COMMAND ${Python3_EXECUTABLE} -B ${file_of_causes_long} -v)
set_tests_properties(faults_causes PROPERTIES LABELS faults TIMEOUT 2400 RUN_SERIAL TRUE SKIP_RETURN_CODE 77
  ENVIRONMENT "SHOAL_BIN_DIR=${CMAKE_BINARY_DIR}/bin")
# The slow cases of other runtimes and of the LAN features.
foreach(suite IN ITEMS fast_path floating libnetwork multicast own_settings runtimes spoofing)
  add_test(NAME lan_${suite} COMMAND ${Python3_EXECUTABLE} -B ${file_of_${suite}_long} -v)
  set_tests_properties(lan_${suite} PROPERTIES LABELS lan TIMEOUT 2400 SKIP_RETURN_CODE 77
    ENVIRONMENT "SHOAL_BIN_DIR=${CMAKE_BINARY_DIR}/bin")
endforeach()
add_test(NAME lan_surroundings_search COMMAND ${Python3_EXECUTABLE} -B
  ${CMAKE_CURRENT_SOURCE_DIR}/surroundings/surroundings_search.py --seeds 1-25 --jobs 3)
set_tests_properties(lan_surroundings_search PROPERTIES LABELS lan TIMEOUT 7200 RUN_SERIAL TRUE SKIP_RETURN_CODE 77
  ENVIRONMENT "SHOAL_BIN_DIR=${CMAKE_BINARY_DIR}/bin")
# The fast path again, on links that cut packets to the MTU.
foreach(suite IN ITEMS fast_path fast_path_long policy_paths)
  shoal_cluster_suite(mtu_link ${suite} SHOAL_LAB_LINK=mtu)
  set_tests_properties(mtu_link_${suite} PROPERTIES LABELS lan TIMEOUT 2400)
endforeach()
add_test(NAME data_migration_28 COMMAND ${Python3_EXECUTABLE} -B ${file_of_migration_long} -v)
set_tests_properties(data_migration_28 PROPERTIES LABELS data TIMEOUT 2400 SKIP_RETURN_CODE 77
  ENVIRONMENT "SHOAL_BIN_DIR=${CMAKE_BINARY_DIR}/bin;SHOAL_SWARM_DOCKER=28")
# Users' data through failures, recoveries and the remedies that Shoal prints.
foreach(suite IN ITEMS postgres false_alarms migration recovery remedies rollback shutdown slots state_files)
  add_test(NAME data_${suite} COMMAND ${Python3_EXECUTABLE} -B ${file_of_${suite}_long} -v)
  set_tests_properties(data_${suite} PROPERTIES LABELS data TIMEOUT 2400 SKIP_RETURN_CODE 77
    ENVIRONMENT "SHOAL_BIN_DIR=${CMAKE_BINARY_DIR}/bin")
endforeach()
shoal_cluster_suite(data from_docker)
shoal_cluster_suite(data project_data)
shoal_cluster_suite(data data_copies)
add_test(NAME data_ledger_search COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/with-new-clients
  ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/storage/ledger_search.py --seeds 1-20 --steps 12)
set_tests_properties(data_ledger_search PROPERTIES LABELS data TIMEOUT 7200 RUN_SERIAL TRUE SKIP_RETURN_CODE 77
  ENVIRONMENT "SHOAL_BIN_DIR=${CMAKE_BINARY_DIR}/bin")
# The container suites again, on newer versions of containerd. with-containerd names their Debian suites.
foreach(version IN ITEMS 1.7 2)
  foreach(suite IN ITEMS containers health adoption volumes tasks logs runtime completion links load_images pull_images)
    add_test(NAME containerd_${version}_${suite}
      COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/with-containerd ${version}
              ${Python3_EXECUTABLE} -B ${file_of_${suite}} -v)
    set_tests_properties(containerd_${version}_${suite} PROPERTIES LABELS containerd TIMEOUT 900 SKIP_RETURN_CODE 77
      ENVIRONMENT "SHOAL_BIN_DIR=${CMAKE_BINARY_DIR}/bin")
  endforeach()
endforeach()
# The container suites again, with a daemon that ThreadSanitizer watches.
foreach(suite IN ITEMS containers health adoption runtime tasks logs volumes links docker_containers docker_runtime docker_streams)
  add_test(NAME tsan_daemon_${suite}
    COMMAND ${CMAKE_SOURCE_DIR}/tests/sanitize --with-tsan-daemon
            ${Python3_EXECUTABLE} -B ${file_of_${suite}} -v)
  set_tests_properties(tsan_daemon_${suite} PROPERTIES LABELS tsan-daemon TIMEOUT 1800 SKIP_RETURN_CODE 77
    ENVIRONMENT "SHOAL_BIN_DIR=${CMAKE_BINARY_DIR}/bin")
endforeach()
# The Docker API again, with current clients and with streams of 1 GiB.
foreach(suite IN LISTS docker_suites ITEMS docker_compose guestbook schedules stacks updates)
  add_test(NAME clients_${suite}
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/with-new-clients
            ${Python3_EXECUTABLE} -B ${file_of_${suite}} -v)
  set_tests_properties(clients_${suite} PROPERTIES LABELS clients TIMEOUT 900 SKIP_RETURN_CODE 77
    ENVIRONMENT "SHOAL_BIN_DIR=${CMAKE_BINARY_DIR}/bin;SHOAL_STREAM_BYTES=1073741824")
endforeach()
shoal_cluster_suite(clients ansible)
# Each pair is a suite and the script that provides its programs.
foreach(pair IN ITEMS netavark:with-new-podman docker_ssh:with-new-clients pull_images:with-old-skopeo
    compose_commands:with-new-clients
    remote_deploy:with-new-clients deploy_guide:with-new-clients database_guide:with-new-clients)
  string(REPLACE ":" ";" pair ${pair})
  list(POP_FRONT pair suite script)
  add_test(NAME clients_${suite} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/${script}
    ${Python3_EXECUTABLE} -B ${file_of_${suite}} -v)
  set_tests_properties(clients_${suite} PROPERTIES LABELS clients TIMEOUT 900 SKIP_RETURN_CODE 77
    ENVIRONMENT "SHOAL_BIN_DIR=${CMAKE_BINARY_DIR}/bin")
endforeach()
set_tests_properties(clients_deploy_guide PROPERTIES TIMEOUT 1800)
shoal_cluster_suite(clients name_files_differential)
add_test(NAME clients_differential
  COMMAND ${Python3_EXECUTABLE} -B ${file_of_docker_differential} -v)
set_tests_properties(clients_differential PROPERTIES LABELS clients TIMEOUT 900 SKIP_RETURN_CODE 77
  ENVIRONMENT "SHOAL_BIN_DIR=${CMAKE_BINARY_DIR}/bin")
