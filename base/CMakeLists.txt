shoal_library(base_types PURE HOT FOLDERS types codec EXCEPT codec/compress.cc ALONE codec/json.cc)
shoal_library(base_crypto PURE HOT FOLDERS codec crypto DEPS base_types shoal_sodium shoal_zstd)
shoal_library(base_template PURE HOT FOLDERS template DEPS base_types)

set(version_source ${CMAKE_CURRENT_BINARY_DIR}/version.cc)
add_custom_target(version_source BYPRODUCTS ${version_source} COMMENT "Reading the commit" VERBATIM
  COMMAND ${CMAKE_COMMAND} -DSOURCE_DIR=${CMAKE_SOURCE_DIR} -DVERSION=${PROJECT_VERSION}
          -DOUTPUT=${version_source} -P ${CMAKE_SOURCE_DIR}/cmake/ShoalVersion.cmake)
# The part of the runtime that the command line needs.
shoal_library(base_process SHELL
  SOURCES runtime/client_names.cc runtime/duration.cc runtime/file_tree.cc runtime/files.cc
          runtime/hosts_file.cc runtime/program.cc runtime/prompt.cc runtime/spawn.cc
          runtime/standard_streams.cc runtime/until.cc runtime/vpn_stream.cc
  ALONE ${version_source}
  DEPS base_types)
add_dependencies(base_process version_source)

shoal_library(base_http SHELL FOLDERS http DEPS base_types Boost::headers)
shoal_library(base_tar SHELL FOLDERS tar ALONE tar/decompress.cc DEPS base_types shoal_libarchive)
shoal_library(base_runtime SHELL HOT FOLDERS . EXCEPT rpc runtime/thread_start_hook.cc
  DEPS base_crypto base_process base_template Boost::headers Threads::Threads)
shoal_library(base_rpc SHELL FOLDERS rpc DEPS base_runtime shoal_grpc)

shoal_test(base_test FOLDERS .
  EMULATED "types/|codec/|crypto/|runtime/"
  DEPS base_http base_rpc base_tar)
