# The worker's network plugins use these two as well.
shoal_library(containers_plugin_messages PURE SOURCES plugins/call.cc plugins/volume_messages.cc
  DEPS base_types)
shoal_library(containers_plugins SHELL FOLDERS plugins
  DEPS base_http base_runtime containers_plugin_messages)
# At -O1, GCC 16 wrongly reports the allocation of Asio's coroutine frames.
target_compile_options(containers_plugins PRIVATE -Wno-mismatched-new-delete)

shoal_library(containers_core PURE
  SOURCES host/mount_table.cc images/image_removal.cc spec/container_names.cc spec/link_variables.cc
          writers/writer_rules.cc
  FOLDERS lifecycle oci
  DEPS base_crypto model)
shoal_library(containers_log_line PURE HOT SOURCES logs/log_line.cc logs/log_messages.cc
  DEPS base_types)
shoal_library(containers_log_files SHELL
  SOURCES logs/log_clients.cc logs/log_files.cc logs/log_pipes.cc logs/log_collector.cc
          logs/log_forwarder.cc
  DEPS base_process containers_log_line Threads::Threads z)
shoal_library(containers_engine SHELL FOLDERS . EXCEPT logs/log_main.cc
  DEPS base_rpc base_tar containers_core containers_log_files containers_plugins model_spec proto_rpc
       proto_stubs shoal_re2 vxlan_kernel)

# What every container has beside it: small, and soon there.
shoal_executable(shoal-log SOURCES logs/log_main.cc DEPS containers_log_files)
if(NOT SHOAL_SANITIZE)
  shoal_link_statically(shoal-log)
  target_link_options(shoal-log PRIVATE -Wl,--gc-sections)
endif()

# The whole archive is linked, which proves that the engine needs nothing of worker/.
shoal_test(containers_test FOLDERS . DEPS $<LINK_LIBRARY:WHOLE_ARCHIVE,containers_engine>)
