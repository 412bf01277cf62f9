shoal_library(raft_script_engine PURE
  SOURCES parse.cc describe.cc node.cc environment.cc directives.cc
  DEPS raft_core base_types)
shoal_executable(raft_script SOURCES tool_main.cc DEPS raft_script_engine)
shoal_executable(raft_scripts SOURCES main.cc DEPS raft_script_engine)
add_test(NAME raft_scripts COMMAND raft_scripts ${CMAKE_CURRENT_SOURCE_DIR})
set_tests_properties(raft_scripts PROPERTIES LABELS unit TIMEOUT ${SHOAL_TEST_TIMEOUT})
