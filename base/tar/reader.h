// Reader feeds libarchive from a function, and keeps that function's error.
//
// Thread rule: one thread.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "base/types/result.h"

struct archive;
struct archive_entry;

namespace shoal::tar {

// Returns the next chunk, which stays valid until the next call. An empty chunk is the end.
using Source = std::function<Result<std::string_view>()>;

class Reader {
 public:
  struct Block {
    std::string_view data;  // empty at the end of the entry
    int64_t offset = 0;     // A sparse file has gaps between its blocks.
  };

  explicit Reader(Source source);
  Reader(const Reader&) = delete;
  Reader& operator=(const Reader&) = delete;

  // The caller enables formats and filters on this before open().
  archive* handle() const { return handle_.get(); }
  Status open();
  // Returns null at the end.
  Result<archive_entry*> next_entry();
  Result<Block> next_block();

 private:
  Error failure() const;

  const Source source_;
  Status source_status_;
  std::optional<size_t> metadata_bytes_;  // read so far, while next_entry() runs
  const std::unique_ptr<archive, int (*)(archive*)> handle_;
};

// Returns kInvalidArgument.
Error damaged_archive(std::string_view reason);

}  // namespace shoal::tar
