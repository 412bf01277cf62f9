# Load for the comparison with etcd: `tests/bench/run --only consensus` starts it. Its histogram is tested; it is none.
set(dir tests/bench/consensus)
add_custom_command(OUTPUT ${CMAKE_BINARY_DIR}/${dir}/etcd.pb.cc ${CMAKE_BINARY_DIR}/${dir}/etcd.pb.h
  COMMAND ${SHOAL_PROTOC} -I ${CMAKE_SOURCE_DIR} --cpp_out=${CMAKE_BINARY_DIR} ${dir}/etcd.proto
  WORKING_DIRECTORY ${CMAKE_SOURCE_DIR} DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/etcd.proto VERBATIM)
add_library(bench_etcd_proto STATIC EXCLUDE_FROM_ALL ${CMAKE_BINARY_DIR}/${dir}/etcd.pb.cc)
target_include_directories(bench_etcd_proto SYSTEM PUBLIC ${CMAKE_BINARY_DIR})
target_compile_options(bench_etcd_proto PRIVATE -w)
target_link_libraries(bench_etcd_proto PUBLIC shoal_grpc)

shoal_benchmark(consensus_load SOURCES api.cc unary.cc shoal_stream.cc load.cc consensus_load.cc
  DEPS bench_etcd_proto proto_control_stubs)
