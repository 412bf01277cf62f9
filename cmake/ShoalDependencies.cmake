# Libraries, all from Debian packages (deploy/packages). gRPC and what it needs are linked statically:
# the daemon maps fewer pages. A library whose soname differs between the supported distributions is
# linked statically or used header-only, so that one package runs on all of them.
find_package(Boost 1.81 CONFIG REQUIRED)
find_package(Protobuf REQUIRED)
if(SHOAL_TESTS)
  find_package(GTest REQUIRED)
endif()
find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)
find_package(OpenSSL REQUIRED)
pkg_check_modules(SODIUM REQUIRED IMPORTED_TARGET libsodium)
pkg_check_modules(ZSTD REQUIRED IMPORTED_TARGET libzstd)
# The static programs depend on these two as well. GNU ld refuses the path of a shared library in a
# static link, so they are named with -l, which lets the linker choose the archive.
foreach(name IN ITEMS SODIUM ZSTD)
  set_property(TARGET PkgConfig::${name} PROPERTY INTERFACE_LINK_LIBRARIES ${${name}_LDFLAGS})
endforeach()
pkg_check_modules(NL REQUIRED IMPORTED_TARGET libnl-3.0 libnl-route-3.0)
pkg_check_modules(jemalloc REQUIRED IMPORTED_TARGET jemalloc)
# Debian has it for x86 only. Where it is not, OpenSSL seals the tunnel's records.
find_library(SHOAL_IPSEC_MB libIPSec_MB.a)
find_path(SHOAL_IPSEC_MB_INCLUDE intel-ipsec-mb.h)
find_program(SHOAL_PROTOC protoc REQUIRED)
find_program(SHOAL_GRPC_PLUGIN grpc_cpp_plugin REQUIRED)

# One target for gRPC + Protobuf, from the static archives that pkg-config names. An executable with the property
# SHOAL_PLAIN_GRPC gets gRPC without TLS: for what speaks to a unix socket only, setting up OpenSSL is half of its start.
execute_process(COMMAND ${PKG_CONFIG_EXECUTABLE} --static --libs-only-l grpc++ protobuf re2
                OUTPUT_VARIABLE grpc_flags OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
separate_arguments(grpc_flags)
list(REMOVE_DUPLICATES grpc_flags)
list(REMOVE_ITEM grpc_flags -ldl -lssl -lcrypto -lsystemd -latomic -lpthread -lm -lrt)
list(TRANSFORM grpc_flags REPLACE "^(-lgrpc|-lgrpc\\+\\+)$" "\\1_unsecure" OUTPUT_VARIABLE plain_flags)
add_library(shoal_grpc INTERFACE IMPORTED)
set(plain $<BOOL:$<TARGET_PROPERTY:SHOAL_PLAIN_GRPC>>)
target_link_libraries(shoal_grpc INTERFACE
  "-Wl,-Bstatic" "-Wl,--start-group" "$<IF:${plain},${plain_flags},${grpc_flags}>" "-Wl,--end-group"
  "-Wl,-Bdynamic" "$<$<NOT:${plain}>:OpenSSL::SSL;OpenSSL::Crypto>" Threads::Threads ${CMAKE_DL_LIBS})
# Debian 12's Abseil includes <ciso646>, which has a #warning in newer versions of libstdc++.
target_compile_options(shoal_grpc INTERFACE -Wno-cpp)
# Messages without calls: the command line has no gRPC, which takes longer to start than most commands.
find_library(SHOAL_PROTOBUF libprotobuf.a REQUIRED)
add_library(shoal_protobuf INTERFACE)
target_link_libraries(shoal_protobuf INTERFACE ${SHOAL_PROTOBUF} Threads::Threads)
# The static libarchive adds only the code for tar. The shared one would load libxml2 and ICU into the daemon.
# Every Debian system has the compression libraries, because apt needs them.
find_library(SHOAL_LIBARCHIVE libarchive.a REQUIRED)
# They are named without a path, so that the static command line gets their archives.
add_library(shoal_libarchive INTERFACE IMPORTED)
target_link_libraries(shoal_libarchive INTERFACE ${SHOAL_LIBARCHIVE} bz2 lz4 lzma z zstd)
# The tar writer shares an object file with an unused table of all formats, which need more libraries.
# Even as dead code, their archive_random() would import a symbol of glibc 2.36.
target_link_options(shoal_libarchive INTERFACE -Wl,--gc-sections -Wl,--wrap=archive_random)
# Debian's CMake files for RocksDB name absolute paths, which are wrong in a cross build.
find_library(SHOAL_ROCKSDB librocksdb.a REQUIRED)
add_library(shoal_rocksdb INTERFACE IMPORTED)
target_link_libraries(shoal_rocksdb INTERFACE ${SHOAL_ROCKSDB} snappy bz2 lz4 z PkgConfig::ZSTD Threads::Threads)
# RE2 has the syntax of Docker's regular expressions. It is in gRPC's group of archives, because
# gRPC uses it too, and newer versions need Abseil.
add_library(shoal_re2 ALIAS shoal_grpc)
# Debian has prometheus-cpp only as a shared library, and its soname changes with each minor release.
# ShoalInstall.cmake therefore installs a private copy. Its CMake files would also require curl and CivetWeb.
find_library(SHOAL_PROMETHEUS prometheus-cpp-core REQUIRED)
add_library(shoal_prometheus INTERFACE)
target_link_libraries(shoal_prometheus INTERFACE ${SHOAL_PROMETHEUS})
add_library(shoal_sodium INTERFACE)
target_link_libraries(shoal_sodium INTERFACE PkgConfig::SODIUM)
add_library(shoal_zstd INTERFACE)
target_link_libraries(shoal_zstd INTERFACE PkgConfig::ZSTD)
