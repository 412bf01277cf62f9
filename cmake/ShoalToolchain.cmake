# Compiler launcher, linker, warnings and build types.
set(launcher env)
# GCC spends a tenth of its time in glibc's allocator. jemalloc, which shoald needs anyway, is faster.
set(preload LD_PRELOAD=libjemalloc.so.2 MALLOC_CONF=thp:always)
execute_process(COMMAND env ${preload} ${CMAKE_CXX_COMPILER} --version
  RESULT_VARIABLE failed OUTPUT_QUIET ERROR_VARIABLE complaint)
if(NOT failed AND complaint STREQUAL "")
  list(APPEND launcher ${preload})
endif()
find_program(SHOAL_CCACHE ccache)
if(SHOAL_CCACHE)
  # Relative paths and no directory in the hash: checkouts side by side share one cache.
  # ccache caches precompiled headers only with pch_defines and time_macros, and the two
  # include_file settings let it cache a checkout that was made a moment ago. The locale is fixed,
  # so that a build root shares the cache with its host.
  list(APPEND launcher CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} CCACHE_NOHASHDIR=1 LANG=C.UTF-8
    CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime)
  # `c++` may be a script, from which ccache can tell neither the compiler's version nor its type.
  # Unless it knows that the compiler is GCC, it shares no precompiled header between checkouts.
  list(APPEND launcher "CCACHE_COMPILERCHECK=%compiler% --version")
  if(CMAKE_CXX_COMPILER_ID STREQUAL GNU)
    list(APPEND launcher CCACHE_COMPILERTYPE=gcc)
  endif()
  list(APPEND launcher ${SHOAL_CCACHE})
endif()
set(CMAKE_C_COMPILER_LAUNCHER ${launcher})
set(CMAKE_CXX_COMPILER_LAUNCHER ${launcher})
find_program(SHOAL_MOLD mold)
# A cross compiler does not find mold under its plain name.
if(SHOAL_MOLD AND NOT CMAKE_CROSSCOMPILING)
  add_link_options(-fuse-ld=mold)
  # Group the static initializers and the cold code, as GNU ld does. The kernel maps 64 KiB around
  # each page that runs, so scattered initializers would make 1 MB of unused code resident.
  add_link_options(LINKER:-z,keep-text-section-prefix)
  # mold 2.37 writes over an existing program, and leaves old relocations in a static PIE's unused
  # slots. They would corrupt its data at each start.
  list(PREPEND CMAKE_CXX_LINK_EXECUTABLE "rm -f <TARGET>")
endif()

# Dev: quick to compile, debuggable, every check on. Release: what is measured and shipped.
set(CMAKE_CXX_FLAGS_DEV "-O1 -g1" CACHE STRING "" FORCE)
set(CMAKE_C_FLAGS_DEV "-O1 -g1" CACHE STRING "" FORCE)
set(CMAKE_CXX_FLAGS_RELEASE "-O2" CACHE STRING "" FORCE)

if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release CACHE STRING "Release or Dev" FORCE)
endif()

# A compiler needs up to 2 GB for a small unit, and twice as much for a large one
# (ShoalSources.cmake). Sanitizers need still more, so they always get small units.
cmake_host_system_information(RESULT megabytes QUERY TOTAL_PHYSICAL_MEMORY)
cmake_host_system_information(RESULT cpus QUERY NUMBER_OF_LOGICAL_CORES)
math(EXPR compilers "${megabytes} / 3800")
set(enough_memory OFF)
if(compilers GREATER_EQUAL cpus AND NOT SHOAL_SANITIZE)
  set(enough_memory ON)
endif()
option(SHOAL_LARGE_UNITS "Compile faster, with 4 GB of memory for each compiler" ${enough_memory})
if(NOT SHOAL_LARGE_UNITS)
  math(EXPR compilers "${megabytes} / 1900")
endif()
if(compilers LESS 1)
  set(compilers 1)
elseif(cpus GREATER 0 AND compilers GREATER cpus)
  set(compilers ${cpus})
endif()
set_property(GLOBAL APPEND PROPERTY JOB_POOLS compilers=${compilers})
set(CMAKE_JOB_POOL_COMPILE compilers)
# GCC spends a tenth of its time collecting garbage. With enough memory, it starts that later.
math(EXPR megabytes_per_compiler "${megabytes} / ${compilers}")
if(megabytes_per_compiler GREATER_EQUAL 3800)
  add_compile_options($<$<CXX_COMPILER_ID:GNU>:--param=ggc-min-heapsize=2000000>)
endif()

add_compile_options(-Wall -Wextra -Wno-maybe-uninitialized -Wno-missing-field-initializers)
# The source is kept free of warnings only for GCC 16.
if(SHOAL_WERROR AND CMAKE_CXX_COMPILER_ID STREQUAL GNU AND CMAKE_CXX_COMPILER_VERSION MATCHES "^16")
  add_compile_options(-Werror)
endif()
# A GCC that was built for a glibc before 2.30 does not know that timed waits can use the monotonic
# clock, so they would follow the wall clock when it is set back. Debian's GCC defines these three.
add_compile_definitions(_GLIBCXX_USE_PTHREAD_COND_CLOCKWAIT=1 _GLIBCXX_USE_PTHREAD_RWLOCK_CLOCKLOCK=1)
if(NOT SHOAL_SANITIZE MATCHES "thread")  # As in libstdc++: ThreadSanitizer may not intercept it.
  add_compile_definitions(_GLIBCXX_USE_PTHREAD_MUTEX_CLOCKLOCK=1)
endif()
# Unity builds include sources by absolute path. Without this option, that path would reach __FILE__,
# and a checkout in another directory would miss the cache.
add_compile_options(-ffile-prefix-map=${CMAKE_SOURCE_DIR}/=)
add_link_options(-Wl,--as-needed)
# shoal-dbgsym finds a program's symbols by its build ID, which not every GCC adds by default.
add_link_options(-Wl,--build-id)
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

# Debian's libstdc++ is too old for this compiler, so the programs load a copy of the compiler's own
# from lib/shoal, in the build tree as in an installation. Linking it statically would give shoald
# two copies, because prometheus-cpp, Snappy and jemalloc load the shared one.
function(shoal_compiler_library result name)
  separate_arguments(flags UNIX_COMMAND "${CMAKE_CXX_FLAGS}")
  execute_process(COMMAND ${CMAKE_CXX_COMPILER} ${flags} -print-file-name=${name}
                  OUTPUT_VARIABLE path OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
  if(NOT IS_ABSOLUTE "${path}")
    message(FATAL_ERROR "${CMAKE_CXX_COMPILER} has no ${name}")
  endif()
  file(REAL_PATH "${path}" ${result})
  return(PROPAGATE ${result})
endfunction()
shoal_compiler_library(libstdcxx libstdc++.so)
set(SHOAL_LIBSTDCXX ${CMAKE_BINARY_DIR}/lib/shoal/libstdc++.so.6)
file(MAKE_DIRECTORY ${CMAKE_BINARY_DIR}/lib/shoal)
# A running program may have the previous copy mapped, so it is replaced and never overwritten.
execute_process(COMMAND ${CMAKE_STRIP} --strip-unneeded -o ${CMAKE_BINARY_DIR}/libstdc++.new ${libstdcxx}
                COMMAND_ERROR_IS_FATAL ANY)
file(RENAME ${CMAKE_BINARY_DIR}/libstdc++.new ${SHOAL_LIBSTDCXX})
set(CMAKE_BUILD_RPATH ${CMAKE_BINARY_DIR}/lib/shoal)
set(SHOAL_DAEMON_RPATH "$ORIGIN/../lib/shoal")
if(SHOAL_SANITIZE AND CMAKE_CXX_COMPILER_ID STREQUAL GNU)
  shoal_compiler_library(sanitizer libasan.so)  # The other sanitizers' libraries are beside it.
  cmake_path(GET sanitizer PARENT_PATH sanitizer)
  list(APPEND CMAKE_BUILD_RPATH ${sanitizer})
  list(APPEND SHOAL_DAEMON_RPATH ${sanitizer})
endif()
