# Debian's other package of dagre would make the build depend on Node.js.
find_file(SHOAL_DAGRE dagre.min.js REQUIRED NO_CMAKE_FIND_ROOT_PATH
  PATHS /usr/lib/python3/dist-packages/xstatic/pkg/dagre/data)
file(GLOB page_files CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/page/*)
set(page_source ${CMAKE_CURRENT_BINARY_DIR}/page_files.cc)
add_custom_command(OUTPUT ${page_source} DEPENDS embed.cmake ${page_files} ${SHOAL_DAGRE} VERBATIM
  COMMAND ${CMAKE_COMMAND} -DDIRECTORY=${CMAKE_CURRENT_SOURCE_DIR}/page -DOUTPUT=${page_source}
          -DLIBRARY=${SHOAL_DAGRE} -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake)
shoal_library(api_web SHELL FOLDERS . ALONE ${page_source} DEPS api_http api_view)
