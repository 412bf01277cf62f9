// EarlyFlush keeps a database's memtable small while the writes are slow.
//
// RocksDB flushes a memtable only when it is full. That size suits bursts, but a small cluster
// would spend days filling it with writes that are long obsolete.
//
// Thread rule: the thread that writes to the database.
#pragma once

#include <rocksdb/db.h>

#include <chrono>

namespace shoal::raft {

class EarlyFlush {
 public:
  using Moment = std::chrono::steady_clock::time_point;

  // Call this after each successful write. It may start a flush, and does not wait for its end.
  void after_write(rocksdb::DB& database, Moment now);

 private:
  Moment next_check_;
};

}  // namespace shoal::raft
