# Used by tests/bench/run --only publish.
find_package(Threads REQUIRED)
shoal_benchmark(connect_load SOURCES connect_load.cc DEPS Threads::Threads)
