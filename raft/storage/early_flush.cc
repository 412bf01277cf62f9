#include "raft/storage/early_flush.h"

#include <algorithm>
#include <cstdint>

namespace shoal::raft {
namespace {

// A burst fills the whole memtable between two checks, so it causes hardly any extra flushes.
constexpr std::chrono::seconds kFlushCheckPeriod{10};
constexpr uint64_t kMinFlushBytes = 512U << 10;
// A few flushes make RocksDB rewrite its table files, so larger files need larger flushes.
constexpr uint64_t kFileBytesPerFlushedByte = 16;

}  // namespace

void EarlyFlush::after_write(rocksdb::DB& database, Moment now) {
  if (now < next_check_) return;
  next_check_ = now + kFlushCheckPeriod;
  uint64_t memtable = 0;
  uint64_t files = 0;
  database.GetIntProperty(rocksdb::DB::Properties::kCurSizeActiveMemTable, &memtable);
  database.GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &files);
  if (memtable < std::max(kMinFlushBytes, files / kFileBytesPerFlushedByte)) return;
  rocksdb::FlushOptions options;
  options.wait = false;
  options.allow_write_stall = true;  // Otherwise the call may wait for earlier flushes.
  // If the flush fails, so does the next write, which reports the error.
  database.Flush(options).PermitUncheckedError();
}

}  // namespace shoal::raft
