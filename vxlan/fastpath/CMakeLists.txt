# BPF code is the same for amd64 and arm64, so a cross-build uses the host's clang too.
find_program(SHOAL_BPF_CLANG NAMES clang clang-22 clang-19 clang-14
  REQUIRED NO_CMAKE_FIND_ROOT_PATH)
# For the BPF target, clang does not know where the kernel's <asm/types.h> is.
list(TRANSFORM CMAKE_C_IMPLICIT_INCLUDE_DIRECTORIES PREPEND -idirafter OUTPUT_VARIABLE includes)
set(object ${CMAKE_CURRENT_BINARY_DIR}/programs.bpf)
set(embedded ${CMAKE_CURRENT_BINARY_DIR}/object.cc)
add_custom_command(OUTPUT ${embedded} BYPRODUCTS ${object} DEPENDS programs.c layout.h embed.cmake
  COMMAND ${SHOAL_BPF_CLANG} -target bpfel -mcpu=v2 -O2 -Wall -Wextra -I${CMAKE_SOURCE_DIR} ${includes}
          -c ${CMAKE_CURRENT_SOURCE_DIR}/programs.c -o ${object}
  COMMAND ${CMAKE_COMMAND} -DOBJECT=${object} -DOUTPUT=${embedded}
          -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
  VERBATIM)
shoal_library(vxlan_fastpath SHELL FOLDERS . ALONE ${embedded} DEPS vxlan_kernel)
