shoal_test(store_property_test OPTIMIZED
  SOURCES store_property_test.cc store_oracle.cc
  DEPS manager_store)

shoal_test(gossip_merkle_property_test OPTIMIZED SOURCES gossip_merkle_property_test.cc DEPS gossip_merkle)

# The store once more, with a hook in every basic block; nothing of the plain archives may be linked, or its
# template instances would be taken instead.
file(GLOB counted_sources ${CMAKE_SOURCE_DIR}/manager/allocator/*.cc ${CMAKE_SOURCE_DIR}/model/ipam/*.cc
  ${CMAKE_SOURCE_DIR}/model/rules/*.cc
  ${CMAKE_SOURCE_DIR}/manager/store/*.cc ${CMAKE_SOURCE_DIR}/model/services.cc ${CMAKE_SOURCE_DIR}/model/registry.cc)
list(FILTER counted_sources EXCLUDE REGEX _test\\.cc$)
shoal_test(store_scale_test OPTIMIZED
  SOURCES store_scale_test.cc edge_counter.cc ${counted_sources}
  DEPS base_types)
set_source_files_properties(store_scale_test.cc ${counted_sources}
  PROPERTIES COMPILE_OPTIONS -fsanitize-coverage=trace-pc)
# The test headers declare std::quoted, which would be chosen over the model's own quoted().
set_source_files_properties(${counted_sources} PROPERTIES SKIP_PRECOMPILE_HEADERS TRUE)
