shoal_library(node_core PURE SOURCES address/addresses.cc address/addressing.cc
  FOLDERS config EXCEPT config/load.cc config/syntax.cc
  DEPS worker_network_core)
shoal_library(node_membership PURE FOLDERS membership DEPS node_core)
shoal_library(node SHELL FOLDERS . EXCEPT main.cc process/monotonic_waits.cc ALONE config/syntax.cc
  DEPS api_docker diagnose diagnose_observe node_membership worker_dataplane_process)
shoal_executable(shoald SOURCES main.cc ALONE process/monotonic_waits.cc DEPS node)
add_dependencies(shoald shoal-dataplane)
add_custom_command(TARGET shoald POST_BUILD VERBATIM
  COMMAND ${CMAKE_COMMAND} -E create_symlink shoald $<TARGET_FILE_DIR:shoald>/shoal-state)
add_custom_target(shoal-state DEPENDS shoald)
target_link_options(shoald PRIVATE LINKER:--wrap=syscall)  # for monotonic_waits.cc
if(NOT SHOAL_SANITIZE)  # sanitizers bring their own allocator and pthread_create()
  target_sources(shoald PRIVATE ${CMAKE_SOURCE_DIR}/base/runtime/thread_start_hook.cc)
  target_link_libraries(shoald PRIVATE PkgConfig::jemalloc)
endif()

shoal_test(membership_test FOLDERS membership DEPS node_membership)
shoal_test(node_test FOLDERS . DEPS node)
