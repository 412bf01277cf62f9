# Links a small program with the static libraries. An archive does not name the libraries that it
# needs, and these differ between systems. Without this check, the build would fail only at its end.
if(SHOAL_STATIC_LIBRARIES_LINK)
  return()
endif()
get_directory_property(link_options LINK_OPTIONS)
try_compile(SHOAL_STATIC_LIBRARIES_LINK SOURCE_FROM_CONTENT link_check.cc [[
#include <archive.h>
#include <google/protobuf/stubs/common.h>
#include <grpc/grpc.h>
#include <re2/re2.h>
#include <rocksdb/c.h>

int main() {
  archive* reader = archive_read_new();
  archive_read_support_format_tar(reader);
  archive_read_support_filter_xz(reader);
  grpc_init();
  rocksdb_open(rocksdb_options_create(), "", nullptr);
  google::protobuf::ShutdownProtobufLibrary();
  return RE2::FullMatch("", "");
}
]]
  LINK_OPTIONS ${link_options}
  LINK_LIBRARIES shoal_libarchive shoal_rocksdb shoal_grpc
  OUTPUT_VARIABLE link_output)
if(NOT SHOAL_STATIC_LIBRARIES_LINK)
  set(log ${CMAKE_BINARY_DIR}/link-check.log)
  file(WRITE ${log} "${link_output}")
  string(REGEX MATCH "[^\n]*(undefined|cannot find|not found|error:)[^\n]*" reason "${link_output}")
  message(FATAL_ERROR "This system's static libraries do not link:\n  ${reason}\n"
    "The whole output is in ${log}. Shoal builds on Debian 12 and 13. On another Debian or Ubuntu, "
    "run `sudo deploy/package`, which builds in a Debian 12 root.")
endif()
