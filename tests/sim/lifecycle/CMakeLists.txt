# property_test runs the simulator. Here it is built once more for each bug in mutants/: the source
# that a patch changes is compiled from a copy, and replaces its object in lifecycle_unmutated.
# Only the target `mutants` builds these programs.
file(GLOB core_sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/containers/lifecycle/*.cc)
list(FILTER core_sources EXCLUDE REGEX _test\\.cc$)
add_library(lifecycle_unmutated STATIC EXCLUDE_FROM_ALL ${core_sources}
  fake_host.cc observer.cc simulation.cc)
add_library(lifecycle_mutant_test OBJECT EXCLUDE_FROM_ALL simulation_test.cc)
target_include_directories(lifecycle_unmutated PUBLIC ${CMAKE_SOURCE_DIR})
target_link_libraries(lifecycle_unmutated PUBLIC base_types)
target_link_libraries(lifecycle_mutant_test PUBLIC lifecycle_unmutated GTest::gtest_main)

file(GLOB patches CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/mutants/*.patch)
foreach(patch IN LISTS patches)
  get_filename_component(mutant ${patch} NAME_WE)
  file(STRINGS ${patch} target REGEX "^\\+\\+\\+ b/" LIMIT_COUNT 1)
  string(REGEX REPLACE "^\\+\\+\\+ b/([^\t ]+).*" "${CMAKE_SOURCE_DIR}/\\1" source "${target}")
  add_custom_command(OUTPUT ${mutant}.cc
    COMMAND patch --silent --fuzz=0 --output=${mutant}.cc ${source} ${patch}
    DEPENDS ${source} ${patch} COMMENT "Planting ${mutant}" VERBATIM)
  set(program lifecycle_mutant_${mutant})
  add_executable(${program} EXCLUDE_FROM_ALL ${CMAKE_CURRENT_BINARY_DIR}/${mutant}.cc)
  # A planted bug may leave a variable unused, or draw another warning.
  target_compile_options(${program} PRIVATE -w)
  target_link_libraries(${program} PRIVATE lifecycle_mutant_test)
  set_target_properties(${program} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR})
  add_dependencies(mutants ${program})
  # The test passes only if the simulator reports the violation that the patch names.
  file(STRINGS ${patch} expected REGEX "^Violation: " LIMIT_COUNT 1)
  string(REPLACE "Violation: " "seed [0-9]+: " expected "${expected}")
  add_test(NAME ${program} COMMAND ${program})
  set_tests_properties(${program} PROPERTIES LABELS mutants PASS_REGULAR_EXPRESSION "${expected}")
endforeach()
