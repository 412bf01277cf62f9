// The table of all fuzz targets. CMakeLists.txt generates it from its shoal_fuzz() calls.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

namespace shoal {

using FuzzFunction = int(const uint8_t* data, size_t size);

struct FuzzTarget {
  std::string_view name;
  FuzzFunction* function;
  const char* directory;  // of the corpus
  unsigned rounds;        // the default number of mutations
};

std::span<const FuzzTarget> fuzz_targets();

}  // namespace shoal
