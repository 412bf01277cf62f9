shoal_library(base_types PURE SOURCES types/check.cc types/error.cc types/ip.cc types/id.cc types/time.cc
  types/zoned_ip.cc)
shoal_library(base_codec PURE SOURCES codec/bytes.cc codec/text.cc codec/nearest.cc codec/crc32c.cc codec/call_frame.cc
  codec/unicode.cc DEPS base_types)
shoal_library(base_option_text PURE SOURCES codec/option_text.cc DEPS base_types)
shoal_library(base_json PURE ALONE codec/json.cc DEPS base_types)
shoal_library(base_compress PURE SOURCES codec/compress.cc DEPS base_types base_codec shoal_zstd)
shoal_library(base_crypto PURE SOURCES crypto/crypto.cc crypto/sealer.cc DEPS base_types base_codec shoal_sodium)
shoal_library(base_template PURE
  SOURCES template/characters.cc template/value.cc template/lexer.cc template/parser.cc template/print.cc
          template/functions.cc template/lookup.cc template/template.cc
  DEPS base_types)
shoal_library(base_ports PURE DEPS base_types)
shoal_library(base_runtime SHELL
  SOURCES runtime/crew.cc runtime/event_log.cc runtime/health.cc runtime/log.cc runtime/log_json.cc runtime/strand.cc runtime/files.cc runtime/mirrored_file.cc runtime/pace.cc runtime/real_time.cc runtime/system_ports.cc
  DEPS base_types base_codec base_ports base_crypto base_template Boost::headers shoal_spdlog Threads::Threads)

set(version_source ${CMAKE_CURRENT_BINARY_DIR}/version.cc)
add_custom_target(version_source BYPRODUCTS ${version_source} COMMENT "Reading the commit" VERBATIM
  COMMAND ${CMAKE_COMMAND} -DSOURCE_DIR=${CMAKE_SOURCE_DIR} -DVERSION=${PROJECT_VERSION}
          -DOUTPUT=${version_source} -P ${CMAKE_SOURCE_DIR}/cmake/ShoalVersion.cmake)
shoal_library(base_version SHELL ALONE ${version_source})
add_dependencies(base_version version_source)

shoal_library(base_program SHELL SOURCES runtime/program.cc DEPS base_types)
shoal_library(base_prompt SHELL SOURCES runtime/prompt.cc DEPS base_types)
shoal_library(base_time_text SHELL SOURCES runtime/duration.cc runtime/until.cc DEPS base_types)
shoal_library(base_rpc SHELL SOURCES rpc/callback_threads.cc rpc/status.cc DEPS base_types shoal_grpc)
shoal_library(base_plain_calls SHELL SOURCES rpc/plain_calls.cc DEPS base_codec base_rpc Boost::headers shoal_grpc)
shoal_library(base_listener SHELL SOURCES rpc/listener.cc rpc/connection_budget.cc
  DEPS base_types base_runtime shoal_grpc)

shoal_test(base_test EMULATED
  SOURCES types/result_test.cc types/ip_test.cc types/id_test.cc types/deadlines_test.cc types/window_test.cc codec/bytes_test.cc
          types/backoff_test.cc
          types/zoned_ip_test.cc
          codec/text_test.cc codec/json_test.cc codec/nearest_test.cc codec/compress_test.cc codec/call_frame_test.cc crypto/crypto_test.cc crypto/sealer_test.cc runtime/files_test.cc
          runtime/crew_test.cc runtime/health_test.cc runtime/log_json_test.cc runtime/mirrored_file_test.cc runtime/real_time_test.cc runtime/strand_test.cc
  ALONE runtime/pace_test.cc
  DEPS base_types base_codec base_json base_compress base_crypto base_runtime)
shoal_test(base_unicode_test EMULATED SOURCES codec/unicode_test.cc DEPS base_codec)
shoal_test(base_plain_calls_test SOURCES rpc/plain_calls_test.cc DEPS base_plain_calls)
shoal_test(base_rpc_test SOURCES rpc/callback_threads_test.cc rpc/status_test.cc
  rpc/connection_budget_test.cc rpc/listener_test.cc DEPS base_rpc base_listener)
shoal_test(base_time_text_test SOURCES runtime/duration_test.cc runtime/until_test.cc DEPS base_time_text)
shoal_test(base_template_test SOURCES template/template_test.cc DEPS base_template)

shoal_library(base_tar SHELL SOURCES tar/confined.cc tar/extract.cc tar/pack.cc tar/reader.cc
  ALONE tar/decompress.cc
  DEPS base_codec base_types shoal_libarchive)
