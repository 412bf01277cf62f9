cmake_minimum_required(VERSION 4.4)  # `deploy/toolchain --help` says how to install it.
project(shoal VERSION 0.7.0 LANGUAGES C CXX)

# libFuzzer is part of clang, so only that build has another compiler than GCC.
if(NOT SHOAL_FUZZ)
  set(check ${CMAKE_SOURCE_DIR}/deploy/toolchain compiler)
  if(CMAKE_CROSSCOMPILING)
    list(APPEND check --cross)
  endif()
  execute_process(COMMAND env CXX=${CMAKE_CXX_COMPILER} CC=${CMAKE_C_COMPILER} ${check}
    RESULT_VARIABLE refused OUTPUT_QUIET)
  if(refused)
    message(FATAL_ERROR "The compiler is unsuitable, as explained above. The build directory keeps "
                        "its first compiler, so delete ${CMAKE_BINARY_DIR} before you try again.")
  endif()
endif()

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS ON)  # SHOAL_TRY is a statement expression
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # Shoal has no modules, and a scan would disable unity builds.
set(CMAKE_MODULE_PATH ${CMAKE_SOURCE_DIR}/cmake)

# The presets turn both on. A plain `cmake -B DIR` builds only what is installed.
option(SHOAL_TESTS "Build the tests, which need GoogleTest and ldns" OFF)
option(SHOAL_WERROR "Treat the warnings of GCC 16 as errors" OFF)

include(ShoalToolchain)
include(ShoalHardening)
include(ShoalDependencies)
include(ShoalLinkCheck)
include(ShoalTargets)
include(ShoalProto)

enable_testing()

set(folders base proto model raft gossip vxlan manager containers worker api diagnose node cli cni)
foreach(folder IN LISTS folders)
  add_subdirectory(${folder})
endforeach()
add_custom_target(programs DEPENDS shoal shoald shoal-cni shoal-dataplane shoal-log shoal-state)
include(ShoalInstall)

if(SHOAL_TESTS)
  add_subdirectory(tests)
  shoal_layer_link_tests()
  shoal_check_tests_are_built(${folders} tests)
endif()
shoal_write_units()
