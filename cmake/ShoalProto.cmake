# Libraries of generated code. Each is compiled as one unit.
#
#   shoal_proto(proto_cluster FILES raft store [HOT | SMALL] [DEPS proto_messages])   messages
#   shoal_proto(proto_stubs GRPC FILES raft DEPS proto_cluster)               gRPC stubs and services
#
# SMALL messages are parsed and copied by reflection, which halves their code but is slower.
function(shoal_proto name)
  cmake_parse_arguments(arg "GRPC;HOT;SMALL" "" "FILES;DEPS" ${ARGN})
  set(suffix pb)
  set(generator --cpp_out=${CMAKE_BINARY_DIR})
  set(runtime shoal_protobuf)
  if(arg_SMALL)
    set(generator --cpp_out=code_size:${CMAKE_BINARY_DIR})
  elseif(arg_GRPC)
    set(suffix grpc.pb)
    set(generator --grpc_out=${CMAKE_BINARY_DIR} --plugin=protoc-gen-grpc=${SHOAL_GRPC_PLUGIN})
    set(runtime shoal_grpc)
  endif()
  set(text)
  foreach(file IN LISTS arg_FILES)
    set(output ${CMAKE_BINARY_DIR}/proto/${file}.${suffix})
    add_custom_command(OUTPUT ${output}.cc ${output}.h
      COMMAND ${SHOAL_PROTOC} -I ${CMAKE_SOURCE_DIR} ${generator} proto/${file}.proto
      WORKING_DIRECTORY ${CMAKE_SOURCE_DIR} DEPENDS ${CMAKE_SOURCE_DIR}/proto/${file}.proto VERBATIM)
    list(APPEND outputs ${output}.cc)
    # Every generated source has file-local tables with these two names.
    string(APPEND text "#define schemas schemas_${file}\n"
      "#define file_default_instances file_default_instances_${file}\n"
      "#include <proto/${file}.${suffix}.cc>\n#undef schemas\n#undef file_default_instances\n")
  endforeach()
  # As a target of its own, the generation waits for no library.
  add_custom_target(${name}_sources DEPENDS ${outputs})
  file(CONFIGURE OUTPUT ${name}.cc CONTENT "${text}")
  add_library(${name} STATIC ${CMAKE_CURRENT_BINARY_DIR}/${name}.cc)
  add_dependencies(${name} ${name}_sources)
  target_include_directories(${name} SYSTEM PUBLIC ${CMAKE_BINARY_DIR})
  target_compile_options(${name} PRIVATE -w)
  if(arg_HOT)
    shoal_precompiled_headers(${name} hot_shell)
  else()
    shoal_precompiled_headers(${name} shell)
  endif()
  target_link_libraries(${name} PUBLIC ${arg_DEPS} ${runtime})
endfunction()
