// ExecTable remembers the execs of this host's users, from their creation until after their exit.
//
// The table is bounded. Execs that have not started and execs that have ended each have a budget,
// and the oldest are forgotten first. A running exec is never forgotten. Nothing is persisted.
//
// Thread rule: ContainerTable::mutex() guards it.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "proto/streams.pb.h"

namespace shoal::worker {

class ExecTable {
 public:
  static constexpr size_t kMaxExecs = 2048;      // in each budget
  static constexpr size_t kMaxBytes = 8U << 20;  // of commands and environments, in each budget

  struct Entry {
    streams::Exec exec;
    bool prepared = false;  // containerd has been asked to create its process
    uint64_t number = 0;    // It orders the entries by their creation or their exit.
    size_t bytes = 0;
  };

  void add(streams::Exec exec);
  // Returns null for an unknown ID. The entry stays valid until the table changes.
  Entry* find(const std::string& id);
  // Records the exit code. It returns false if the exec is unknown or has ended before.
  bool finish(const std::string& id, int32_t exit_code);
  // Returns the IDs of the container's execs that have not ended.
  std::vector<std::string> unfinished(const std::string& container) const;
  void remove_container(const std::string& container);

 private:
  void trim(bool ended);

  std::map<std::string, Entry> entries_;  // by ID
  uint64_t last_number_ = 0;
};

}  // namespace shoal::worker
