# The plugin has its own copy of the messages, for Protobuf's lite runtime. Descriptors and
# reflection would double its size and slow down every start.
set(lite ${CMAKE_CURRENT_BINARY_DIR}/lite)
file(MAKE_DIRECTORY ${lite})
add_custom_command(OUTPUT ${lite}/proto/external.pb.cc ${lite}/proto/external.pb.h
  COMMAND ${SHOAL_PROTOC} -I ${CMAKE_SOURCE_DIR} --cpp_out=lite:${lite} proto/external.proto
  WORKING_DIRECTORY ${CMAKE_SOURCE_DIR} DEPENDS ${CMAKE_SOURCE_DIR}/proto/external.proto VERBATIM)
add_library(cni_messages STATIC ${lite}/proto/external.pb.cc ${lite}/proto/external.pb.h)
target_include_directories(cni_messages SYSTEM PUBLIC ${lite})
target_compile_options(cni_messages PRIVATE -w ${SHOAL_FORTIFY})
target_link_libraries(cni_messages PUBLIC shoal_protobuf)

shoal_library(cni_plugin SHELL FOLDERS . EXCEPT main.cc DEPS cni_messages proto_local_call)
shoal_executable(shoal-cni SOURCES main.cc DEPS cni_plugin base_process)
# Runtimes copy plugins to other directories and hosts, so this one needs no library.
if(NOT SHOAL_SANITIZE)
  shoal_link_statically(shoal-cni)
  target_link_options(shoal-cni PRIVATE -Wl,--gc-sections -Wl,--icf=all)
endif()
shoal_test(cni_test FOLDERS . DEPS cni_plugin)
