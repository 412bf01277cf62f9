# The store once more, with a hook in every basic block; nothing of the plain archives may be linked, or its
# template instances would be taken instead.
file(GLOB counted_sources ${CMAKE_SOURCE_DIR}/manager/allocator/*.cc ${CMAKE_SOURCE_DIR}/model/ipam/*.cc
  ${CMAKE_SOURCE_DIR}/model/rules/*.cc ${CMAKE_SOURCE_DIR}/model/policy/*.cc ${CMAKE_SOURCE_DIR}/model/near_miss.cc
  ${CMAKE_SOURCE_DIR}/model/placement/runtime.cc ${CMAKE_SOURCE_DIR}/model/settings/service_labels.cc
  ${CMAKE_SOURCE_DIR}/model/cron.cc ${CMAKE_SOURCE_DIR}/model/lan_options.cc ${CMAKE_SOURCE_DIR}/model/port.cc
  ${CMAKE_SOURCE_DIR}/manager/store/*.cc ${CMAKE_SOURCE_DIR}/model/services.cc ${CMAKE_SOURCE_DIR}/model/registry.cc
  ${CMAKE_SOURCE_DIR}/model/project_services.cc ${CMAKE_SOURCE_DIR}/model/releases.cc
  ${CMAKE_SOURCE_DIR}/model/cluster_version.cc ${CMAKE_SOURCE_DIR}/model/version.cc
  ${CMAKE_SOURCE_DIR}/model/needed_images.cc ${CMAKE_SOURCE_DIR}/model/container/image_name.cc
  ${CMAKE_SOURCE_DIR}/model/data_copy.cc ${CMAKE_SOURCE_DIR}/model/project_data.cc
  ${CMAKE_SOURCE_DIR}/model/container_summary.cc)
list(FILTER counted_sources EXCLUDE REGEX _test\\.cc$)
add_library(counted_store OBJECT)
shoal_add_units(counted_store ${counted_sources})
shoal_precompiled_headers(counted_store pure)
target_link_libraries(counted_store PUBLIC base_template base_types)
target_compile_options(counted_store PRIVATE -fsanitize-coverage=trace-pc)
shoal_test(store_scale_test OPTIMIZED ALONE store_scale_test.cc edge_counter.cc DEPS counted_store)
set_source_files_properties(store_scale_test.cc PROPERTIES COMPILE_OPTIONS -fsanitize-coverage=trace-pc)

# Randomized tests and simulations, which spend their time in their own code.
shoal_test(property_test OPTIMIZED SOURCES store_oracle.cc ../lin/oracle.cc
  ../sim/lifecycle/fake_host.cc ../sim/lifecycle/observer.cc ../sim/lifecycle/simulation.cc
  ../sim/orchestrator/fake_nodes.cc ../sim/orchestrator/proposal_rules.cc ../sim/orchestrator/rest_rules.cc
  ../sim/orchestrator/simulation.cc ../sim/orchestrator/start_rules.cc ../sim/orchestrator/stop_rules.cc
  ../sim/orchestrator/timeline.cc ../sim/orchestrator/update_rules.cc ../sim/orchestrator/workload.cc
  FOLDERS . ../lin ../sim ../../gossip ../../worker/overlay/paths
  DEPS gossip_sim_world lin_history_file manager_core manager_store worker_runtime_core)
