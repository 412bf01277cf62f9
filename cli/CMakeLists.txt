shoal_library(cli_render PURE FOLDERS render DEPS base_template)
shoal_library(cli SHELL FOLDERS . EXCEPT main.cc
  DEPS api_web base_http base_tar cli_render diagnose_bugreport proto_local_call)
shoal_executable(shoal SOURCES main.cc DEPS cli)
# Half of what is left of its start would be the dynamic linker's.
if(NOT SHOAL_SANITIZE)
  shoal_link_statically(shoal)
endif()

shoal_test(cli_test FOLDERS . DEPS cli)
