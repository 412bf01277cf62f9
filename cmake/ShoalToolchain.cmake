# Compiler launcher, linker, warnings and build types.
find_program(SHOAL_CCACHE ccache)
if(SHOAL_CCACHE)
  # Relative paths and no directory in the hash: checkouts side by side share one cache.
  # ccache caches precompiled headers only with pch_defines and time_macros, and the two
  # include_file settings let it cache a checkout that was made a moment ago.
  set(launcher ${CMAKE_COMMAND} -E env CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} CCACHE_NOHASHDIR=1
    CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime ${SHOAL_CCACHE})
  set(CMAKE_C_COMPILER_LAUNCHER ${launcher})
  set(CMAKE_CXX_COMPILER_LAUNCHER ${launcher})
endif()
find_program(SHOAL_MOLD mold)
# A cross compiler does not find mold under its plain name.
if(SHOAL_MOLD AND NOT CMAKE_CROSSCOMPILING)
  add_link_options(-fuse-ld=mold)
endif()

# Dev: quick to compile, debuggable, every check on. Release: what is measured and shipped.
set(CMAKE_CXX_FLAGS_DEV "-O1 -g1" CACHE STRING "" FORCE)
set(CMAKE_C_FLAGS_DEV "-O1 -g1" CACHE STRING "" FORCE)
set(CMAKE_CXX_FLAGS_RELEASE "-O2" CACHE STRING "" FORCE)

if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release CACHE STRING "Release or Dev" FORCE)
endif()

# A compiler needs up to 2 GB for a unit, so small machines run fewer than Ninja would start.
cmake_host_system_information(RESULT megabytes QUERY TOTAL_PHYSICAL_MEMORY)
math(EXPR compilers "${megabytes} / 1900")
if(compilers LESS 1)
  set(compilers 1)
endif()
set_property(GLOBAL APPEND PROPERTY JOB_POOLS compilers=${compilers})
set(CMAKE_JOB_POOL_COMPILE compilers)
# GCC spends a tenth of its time collecting garbage. With enough memory, it starts that at 1.5 GB.
cmake_host_system_information(RESULT cpus QUERY NUMBER_OF_LOGICAL_CORES)
math(EXPR megabytes_per_job "${megabytes} / (${cpus} + 2)")
if(megabytes_per_job GREATER 3500)
  add_compile_options($<$<CXX_COMPILER_ID:GNU>:--param=ggc-min-heapsize=1500000>)
endif()

add_compile_options(-Wall -Wextra -Wno-maybe-uninitialized -Wno-missing-field-initializers)
if(SHOAL_WERROR)
  add_compile_options(-Werror)
endif()
# Unity builds include sources by absolute path. Without this option, that path would reach __FILE__,
# and a checkout in another directory would miss the cache.
add_compile_options(-ffile-prefix-map=${CMAKE_SOURCE_DIR}/=)
add_link_options(-Wl,--as-needed)
set(SHOAL_SANITIZE "" CACHE STRING "Sanitizers to build with, as -fsanitize takes them")
if(SHOAL_SANITIZE)
  add_compile_options(-fsanitize=${SHOAL_SANITIZE} -fno-omit-frame-pointer -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${SHOAL_SANITIZE})
  if(SHOAL_SANITIZE MATCHES "thread")
    # ThreadSanitizer does not know fences, and gcc says so; Asio's locks, which it knows, do without.
    add_compile_definitions(BOOST_ASIO_DISABLE_FENCED_BLOCK)
    # This macro adds members to Protobuf's map fields, which then no longer match Debian's library.
    # libstdc++ still has to know about the sanitizer, and so do a few tests.
    add_compile_options(-U__SANITIZE_THREAD__)
    add_compile_definitions(_GLIBCXX_TSAN=1 SHOAL_THREAD_SANITIZER)
  endif()
endif()
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
