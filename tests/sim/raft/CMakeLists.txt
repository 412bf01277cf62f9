add_library(raft_sim_objects OBJECT)
shoal_add_units(raft_sim_objects
  main.cc clients.cc cluster.cc faults.cc machine.cc more_faults.cc node.cc rollbacks.cc safety.cc)
target_include_directories(raft_sim_objects PRIVATE ${CMAKE_SOURCE_DIR})
set(raft_sim_deps raft_core manager_store manager_tables lin_checker base_types)
target_compile_definitions(raft_sim_objects PRIVATE SHOAL_MARKS)
target_link_libraries(raft_sim_objects PUBLIC ${raft_sim_deps})
# Raft once more, with its marks (base/types/mark.h); nothing of the plain archives may be linked.
file(GLOB raft_marked_sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/raft/*.cc ${CMAKE_SOURCE_DIR}/raft/quorum/*.cc
  ${CMAKE_SOURCE_DIR}/raft/log/*.cc ${CMAKE_SOURCE_DIR}/raft/core/*.cc ${CMAKE_SOURCE_DIR}/raft/driver/*.cc)
list(FILTER raft_marked_sources EXCLUDE REGEX _test\\.cc$)
add_library(raft_marked OBJECT)
shoal_add_units(raft_marked ${raft_marked_sources})
target_include_directories(raft_marked PRIVATE ${CMAKE_SOURCE_DIR})
target_compile_definitions(raft_marked PRIVATE SHOAL_MARKS)
shoal_precompiled_headers(raft_sim_objects hot_shell)
shoal_precompiled_headers(raft_marked hot_pure)
shoal_executable(raft_sim OBJECTS $<TARGET_OBJECTS:raft_marked> $<TARGET_OBJECTS:raft_sim_objects> DEPS ${raft_sim_deps})
find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME raft_sim COMMAND raft_sim --seeds=1-200 --require-marks)
add_test(NAME raft_sim_replay
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/replay.py $<TARGET_FILE:raft_sim>)
set_tests_properties(raft_sim raft_sim_replay PROPERTIES LABELS "unit;sim" TIMEOUT ${SHOAL_TEST_TIMEOUT})

# The same program for each bug in mutants/: the one source a patch changes is compiled from a copy
# and replaces the one in raft_unmutated, which therefore has one object file per source.
# Only the target `mutants` builds these programs.
add_library(raft_unmutated STATIC EXCLUDE_FROM_ALL ${raft_marked_sources})
file(GLOB store_sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/manager/allocator/*.cc ${CMAKE_SOURCE_DIR}/manager/store/*.cc)
list(FILTER store_sources EXCLUDE REGEX _test\\.cc$)
target_sources(raft_unmutated PRIVATE ${store_sources})
target_include_directories(raft_unmutated PRIVATE ${CMAKE_SOURCE_DIR})
shoal_precompiled_headers(raft_unmutated hot_pure)
file(GLOB patches CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/mutants/*.patch)
foreach(patch IN LISTS patches)
  get_filename_component(mutant ${patch} NAME_WE)
  file(STRINGS ${patch} target REGEX "^\\+\\+\\+ b/" LIMIT_COUNT 1)
  string(REGEX REPLACE "^\\+\\+\\+ b/([^\t ]+).*" "\\1" source "${target}")
  set(copy ${CMAKE_CURRENT_BINARY_DIR}/mutants/${mutant}.cc)
  add_custom_command(OUTPUT ${copy}
    COMMAND ${CMAKE_COMMAND} -E make_directory ${CMAKE_CURRENT_BINARY_DIR}/mutants
    COMMAND patch --silent --fuzz=0 --output=${copy} ${CMAKE_SOURCE_DIR}/${source} ${patch}
    DEPENDS ${CMAKE_SOURCE_DIR}/${source} ${patch}
    COMMENT "Breaking ${source}: ${mutant}" VERBATIM)
  shoal_executable(raft_mutant_${mutant} HOT
    ALONE ${copy} OBJECTS $<TARGET_OBJECTS:raft_sim_objects>
    DEPS raft_unmutated model manager_tables lin_checker base_crypto base_types)
  # A planted bug may leave a variable unused, or draw another warning.
  target_compile_options(raft_mutant_${mutant} PRIVATE -w)
  set_target_properties(raft_mutant_${mutant} PROPERTIES EXCLUDE_FROM_ALL TRUE
    RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/mutants)
  set_property(DIRECTORY APPEND PROPERTY SHOAL_MUTANTS raft_mutant_${mutant})
endforeach()
get_property(mutants DIRECTORY PROPERTY SHOAL_MUTANTS)
add_custom_target(mutants DEPENDS ${mutants})
add_test(NAME raft_mutants COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/mutants.py
  ${CMAKE_CURRENT_BINARY_DIR}/mutants)
set_tests_properties(raft_mutants PROPERTIES LABELS mutants TIMEOUT 300)
