# Precompiled headers. A few are built once and shared by all targets, because each takes seconds to
# build and about 100 MB. They hold only headers of other projects, so no edit invalidates them.
#
#   pure, hot_pure     the standard library, at -O1 and at the build type's level
#   shell, hot_shell   the same, with Protobuf
#   test               the same, with GoogleMock, not optimized
#   optimized_test     the same at -O1
#
# The kinds shell and test also share the template instantiations of instances.h.
# gRPC and Asio are left out: they slow down the sources that do not use them.
# If a header is rebuilt in place, after its options changed, ccache does not share it or the objects
# that use it with other checkouts. Delete the build directory to share them again.
# The dev preset turns precompiled headers off, so that it notices a missing #include.

set(SHOAL_HEADERS_pure
  algorithm array atomic charconv chrono compare cstdint cstring deque format functional map memory
  optional ranges set span string string_view unordered_map utility variant vector)
set(SHOAL_HEADERS_shell ${SHOAL_HEADERS_pure}
  condition_variable filesystem mutex thread
  google/protobuf/generated_message_reflection.h google/protobuf/generated_message_util.h
  google/protobuf/map.h google/protobuf/map_entry.h google/protobuf/map_field_inl.h
  google/protobuf/message.h google/protobuf/repeated_field.h google/protobuf/unknown_field_set.h)
set(SHOAL_HEADERS_test ${SHOAL_HEADERS_shell} fstream future gmock/gmock.h gtest/gtest.h)
set(SHOAL_HEADERS_hot_pure ${SHOAL_HEADERS_pure})
set(SHOAL_HEADERS_hot_shell ${SHOAL_HEADERS_shell})
set(SHOAL_HEADERS_optimized_test ${SHOAL_HEADERS_test})
set(SHOAL_KINDS_WITH_INSTANCES shell test)

# GCC accepts a precompiled header only with the options that it was built with.
set(SHOAL_OPTIONS_pure -O1)
set(SHOAL_OPTIONS_shell -O1)
set(SHOAL_OPTIONS_test -O0)
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU)
  list(APPEND SHOAL_OPTIONS_test -ffold-simple-inlines)  # no functions for std::move and its kin
endif()
set(SHOAL_OPTIONS_optimized_test -O1)
# These sanitizers add so much code that the optimizer takes most of the build time at -O1.
if(SHOAL_SANITIZE MATCHES "address|undefined")
  foreach(kind IN ITEMS pure shell optimized_test)
    set(SHOAL_OPTIONS_${kind} -Og)
  endforeach()
endif()
foreach(kind IN ITEMS pure shell hot_pure hot_shell)
  list(APPEND SHOAL_OPTIONS_${kind} ${SHOAL_FORTIFY})
endforeach()

if(NOT CMAKE_DISABLE_PRECOMPILE_HEADERS)
  add_library(instances STATIC ${CMAKE_CURRENT_LIST_DIR}/instances.cc)
  target_include_directories(instances PUBLIC ${CMAKE_SOURCE_DIR})
  target_compile_options(instances PRIVATE -w -ffunction-sections ${SHOAL_FORTIFY})
endif()

file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/empty.cc CONTENT "")
foreach(kind IN ITEMS pure shell hot_pure hot_shell test optimized_test)
  if(CMAKE_DISABLE_PRECOMPILE_HEADERS)
    break()
  endif()
  if(kind MATCHES "test" AND NOT SHOAL_TESTS)
    continue()
  endif()
  add_library(headers_${kind} OBJECT EXCLUDE_FROM_ALL ${CMAKE_BINARY_DIR}/empty.cc)
  list(TRANSFORM SHOAL_HEADERS_${kind} REPLACE "(.+)" "<\\1>" OUTPUT_VARIABLE headers)
  if(kind IN_LIST SHOAL_KINDS_WITH_INSTANCES)
    list(APPEND headers <cmake/instances.h>)
    target_link_libraries(headers_${kind} PRIVATE instances)
  endif()
  target_precompile_headers(headers_${kind} PRIVATE ${headers})
  target_compile_options(headers_${kind} PRIVATE ${SHOAL_OPTIONS_${kind}})
  if(kind MATCHES "test")
    target_link_libraries(headers_${kind} PRIVATE GTest::gmock)
  endif()
endforeach()

function(shoal_precompiled_headers target kind)
  target_compile_options(${target} PRIVATE ${SHOAL_OPTIONS_${kind}})
  if(CMAKE_DISABLE_PRECOMPILE_HEADERS)
    return()
  endif()
  target_precompile_headers(${target} REUSE_FROM headers_${kind})
  if(kind IN_LIST SHOAL_KINDS_WITH_INSTANCES)
    target_link_libraries(${target} PRIVATE instances)
  endif()
  # ccache needs this option to see which precompiled header a source uses.
  target_compile_options(${target} PRIVATE $<$<CXX_COMPILER_ID:GNU>:-fpch-preprocess>)
  # libstdc++ turns these warnings off in std::string with pragmas, which GCC drops from a
  # precompiled header. The dev preset still has the warnings.
  target_compile_options(${target} PRIVATE
    "$<$<CXX_COMPILER_ID:GNU>:-Wno-array-bounds;-Wno-stringop-overflow;-Wno-stringop-overread>")
endfunction()
