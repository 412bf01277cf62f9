# How every target of Shoal is declared. ShoalSources.cmake explains how a target gets its sources.
#
#   shoal_library(base_types PURE HOT FOLDERS types DEPS other_pure)
#   shoal_library(base_runtime SHELL FOLDERS runtime DEPS base_types Boost::headers)
#   shoal_test(base_test FOLDERS . DEPS base_runtime [LABELS netns] [OPTIMIZED])
#   shoal_benchmark(dns_bench SOURCES a.cc DEPS base_types)   built by the target `benchmarks` only
#
# PURE targets may depend on PURE targets (and on libsodium and zstd, which compute without IO) only. That is
# checked here at configure time for what is declared and by the layer link test for what is used: every
# PURE archive is linked whole with an empty main against nothing but its declared PURE dependencies.
#
# A HOT library handles packets, log entries or many objects, and is fully optimized. Other code
# mostly waits for the kernel or the network, and is compiled at -O1.
#
# Each source of a test program is one ctest test, and runs in a process of its own. Its label is the
# part of tests/run that runs it (docs/TESTING.md). The default is unit.
# Tests are compiled at -O0, which takes less than half the time, and link the optimized libraries.
# A test that spends its time in its own code or in templates says OPTIMIZED.
# The tests whose paths match EMULATED are also built for arm64 and run under qemu-user.

include(${CMAKE_CURRENT_LIST_DIR}/ShoalPrecompiledHeaders.cmake)
include(${CMAKE_CURRENT_LIST_DIR}/ShoalSources.cmake)

set(SHOAL_PURE_EXTERNALS shoal_sodium shoal_zstd)
define_property(GLOBAL PROPERTY SHOAL_PURE_TARGETS BRIEF_DOCS "names of all PURE targets")
set(SHOAL_TARGET_LISTS SOURCES FOLDERS EXCEPT ALONE DEPS)

# Seconds after which a test counts as hung. ThreadSanitizer makes the simulators ten times slower.
set(SHOAL_TEST_TIMEOUT 300)
if(SHOAL_SANITIZE)
  set(SHOAL_TEST_TIMEOUT 1800)
endif()

add_custom_target(benchmarks)
add_custom_target(emulated_tests)

function(shoal_library name)
  cmake_parse_arguments(arg "PURE;SHELL;HOT" "" "${SHOAL_TARGET_LISTS}" ${ARGN})
  if(arg_PURE EQUAL arg_SHELL)
    message(FATAL_ERROR "${name}: say PURE or SHELL")
  endif()
  shoal_select_sources(EXCLUDE)
  add_library(${name} STATIC ${alone})
  shoal_add_units(${name} ${sources})
  set(kind shell)
  if(arg_PURE)
    set(kind pure)
  endif()
  if(arg_HOT)
    set(kind hot_${kind})
  endif()
  shoal_precompiled_headers(${name} ${kind})
  target_include_directories(${name} PUBLIC ${CMAKE_SOURCE_DIR})
  target_link_libraries(${name} PUBLIC ${arg_DEPS})
  if(arg_PURE)
    set_property(TARGET ${name} PROPERTY SHOAL_PURE TRUE)
    foreach(dep IN LISTS arg_DEPS)
      if(dep IN_LIST SHOAL_PURE_EXTERNALS)
        continue()
      endif()
      if(NOT TARGET ${dep})
        message(FATAL_ERROR "${name} is PURE and depends on ${dep}, which is not declared before it")
      endif()
      get_target_property(pure ${dep} SHOAL_PURE)
      if(NOT pure)
        message(FATAL_ERROR "${name} is PURE and may not depend on ${dep}, which is not")
      endif()
    endforeach()
    set_property(GLOBAL APPEND PROPERTY SHOAL_PURE_TARGETS ${name})
  endif()
endfunction()

function(shoal_executable name)
  cmake_parse_arguments(arg "HOT" "" "${SHOAL_TARGET_LISTS};OBJECTS" ${ARGN})
  shoal_select_sources(EXCLUDE)
  add_executable(${name} ${alone} ${arg_OBJECTS})
  shoal_add_units(${name} ${sources})
  target_include_directories(${name} PRIVATE ${CMAKE_SOURCE_DIR})
  target_link_libraries(${name} PRIVATE ${arg_DEPS})
  if(arg_HOT)
    shoal_precompiled_headers(${name} hot_shell)
    # Its libraries would otherwise take the instantiations from unrelated members of librocksdb.a.
    target_link_libraries(${name} PRIVATE $<TARGET_NAME_IF_EXISTS:instances>)
  else()
    shoal_precompiled_headers(${name} shell)
  endif()
endfunction()

# A GCC that was built for a glibc before 2.34 refers to these functions weakly. A static link takes
# nothing from an archive for a weak reference, so calling one of them would crash.
function(shoal_link_statically name)
  set(functions __pthread_key_create pthread_cond_broadcast pthread_cond_destroy pthread_cond_signal
    pthread_cond_wait pthread_create pthread_detach pthread_getspecific pthread_join
    pthread_key_create pthread_key_delete pthread_mutex_lock pthread_mutex_unlock pthread_once
    pthread_rwlock_rdlock pthread_rwlock_unlock pthread_rwlock_wrlock pthread_setspecific
    __cxa_thread_atexit_impl sched_yield strfromf128 strtof128)
  list(TRANSFORM functions PREPEND LINKER:--undefined=)
  target_link_options(${name} PRIVATE -static-pie ${functions})
  # A static program with a run path crashes in glibc before main().
  set_target_properties(${name} PROPERTIES SKIP_BUILD_RPATH TRUE)
endfunction()

function(shoal_benchmark name)
  shoal_executable(${name} HOT ${ARGN})
  set_target_properties(${name} PROPERTIES EXCLUDE_FROM_ALL TRUE)
  add_dependencies(benchmarks ${name})
endfunction()

if(SHOAL_TESTS)
  add_library(test_main OBJECT ${CMAKE_SOURCE_DIR}/tests/test_main.cc)
  target_link_libraries(test_main PUBLIC GTest::gmock PRIVATE OpenSSL::Crypto)
  shoal_precompiled_headers(test_main test)
endif()

function(shoal_test name)
  if(NOT SHOAL_TESTS)
    return()
  endif()
  cmake_parse_arguments(arg "OPTIMIZED" "EMULATED" "${SHOAL_TARGET_LISTS};LABELS" ${ARGN})
  if(NOT arg_LABELS)
    set(arg_LABELS unit)
  endif()
  set(timeout ${SHOAL_TEST_TIMEOUT})
  shoal_select_sources(INCLUDE)
  if(arg_EMULATED AND CMAKE_CROSSCOMPILING)
    list(FILTER sources INCLUDE REGEX "/(${arg_EMULATED})[^/]*$")
    list(FILTER alone INCLUDE REGEX "/(${arg_EMULATED})[^/]*$")
    add_dependencies(emulated_tests ${name})
    set(arg_LABELS arm64)
    math(EXPR timeout "${timeout} * 5")
  endif()
  add_executable(${name} ${alone})
  shoal_add_units(${name} ${sources})
  target_include_directories(${name} PRIVATE ${CMAKE_SOURCE_DIR})
  if(arg_OPTIMIZED)
    shoal_precompiled_headers(${name} optimized_test)
  else()
    shoal_precompiled_headers(${name} test)
  endif()
  target_link_libraries(${name} PRIVATE ${arg_DEPS} test_main)
  set(tests ${sources} ${alone})
  list(FILTER tests INCLUDE REGEX "_test\\.cc$")
  foreach(test IN LISTS tests)
    file(RELATIVE_PATH test ${CMAKE_SOURCE_DIR} ${test})
    add_test(NAME ${test} COMMAND ${name} --source=${test} WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
    set_tests_properties(${test} PROPERTIES LABELS "${arg_LABELS}" TIMEOUT ${timeout})
  endforeach()
endfunction()

# Sets `result` to the linker options that redirect symbols to the hooks in `source`. It takes each
# name in that file that starts with a match of `prefixes`, even if its string literal spans lines.
function(shoal_wrap_options result source prefixes)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${source})
  file(READ ${source} hooks)
  string(REGEX REPLACE "\"\n +\"" "" hooks "${hooks}")
  string(REGEX MATCHALL "(${prefixes})[A-Za-z0-9_]+" options "${hooks}")
  list(TRANSFORM options REPLACE "^__wrap_" "")
  list(TRANSFORM options PREPEND LINKER:--wrap=)
  set(${result} ${options} PARENT_SCOPE)
endfunction()

# The link test of every PURE target; called once, after all targets are declared.
function(shoal_layer_link_tests)
  get_property(targets GLOBAL PROPERTY SHOAL_PURE_TARGETS)
  file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/empty_main.cc CONTENT "int main() {}\n")
  add_library(empty_main OBJECT EXCLUDE_FROM_ALL ${CMAKE_BINARY_DIR}/empty_main.cc)
  foreach(target IN LISTS targets)
    add_executable(layer_${target} EXCLUDE_FROM_ALL $<TARGET_OBJECTS:empty_main>)
    # --as-needed must not hide an undefined symbol: the whole archive is linked, and nothing else is offered.
    target_link_libraries(layer_${target} PRIVATE
      -Wl,--whole-archive $<TARGET_FILE:${target}> -Wl,--no-whole-archive
      $<TARGET_PROPERTY:${target},INTERFACE_LINK_LIBRARIES>)
    add_dependencies(layer_${target} ${target})
    list(APPEND layers layer_${target})
  endforeach()
  # What the C and C++ libraries offer to every program no link refuses: those symbols are looked for by name.
  find_package(Python3 REQUIRED COMPONENTS Interpreter)
  list(TRANSFORM targets REPLACE "(.+)" "$<TARGET_FILE:\\1>" OUTPUT_VARIABLE archives)
  add_custom_target(layer_link
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/../tests/structure/symbols.py ${archives}
    VERBATIM)
  add_dependencies(layer_link ${layers} ${targets})
  add_test(NAME layer_link COMMAND ${CMAKE_COMMAND} --build ${CMAKE_BINARY_DIR} --target layer_link)
  set_tests_properties(layer_link PROPERTIES LABELS style TIMEOUT 300 RESOURCE_LOCK build_tree)
endfunction()
