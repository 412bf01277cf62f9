cmake_minimum_required(VERSION 3.25)
project(shoal VERSION 0.3.0 LANGUAGES C CXX)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS ON)  # SHOAL_TRY is a statement expression
set(CMAKE_MODULE_PATH ${CMAKE_SOURCE_DIR}/cmake)

# The presets turn both on. A plain `cmake -B DIR` builds only what is installed.
option(SHOAL_TESTS "Build the tests, which need GoogleTest and ldns" OFF)
option(SHOAL_WERROR "Treat compiler warnings as errors" OFF)

include(ShoalToolchain)
include(ShoalDependencies)
include(ShoalTargets)
include(ShoalProto)

enable_testing()

add_subdirectory(base)
add_subdirectory(proto)
add_subdirectory(model)
add_subdirectory(raft)
add_subdirectory(gossip)
add_subdirectory(vxlan)
add_subdirectory(manager)
add_subdirectory(worker)
add_subdirectory(api)
add_subdirectory(node)
add_subdirectory(cli)
add_subdirectory(cni)
add_custom_target(programs DEPENDS shoal shoald shoal-cni shoal-log shoal-state)
include(ShoalInstall)

if(SHOAL_TESTS)
  add_subdirectory(tests)
  shoal_layer_link_tests()
endif()
