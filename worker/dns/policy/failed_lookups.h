// FailedLookups remembers the names that one sandbox keeps asking for in vain, for `shoal doctor`.
//
// Only a name that could be a service's counts: one label, or "tasks." and one label. Other names
// are never stored.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "base/codec/bytes.h"
#include "base/ports/ports.h"

namespace shoal::worker::dns {

// The queries of `shoal why` have this ID, so that they do not pass for the workload's own.
inline constexpr uint16_t kDiagnosisQueryId = 0x5d1a;

using FailingNames = std::map<std::string, std::vector<std::string>>;  // by sandbox

class FailedLookups {
 public:
  static constexpr size_t kMaxNames = 8;

  // Takes each reply to the sandbox. It reads the clock only for a failure.
  void note(ByteView reply, const Clock& clock);
  // Returns the names that have failed for some seconds, and most recently within a minute.
  std::vector<std::string> failing(Instant now) const;

 private:
  struct Entry {
    std::string name;
    Instant first;
    Instant last;
  };

  std::vector<Entry> entries_;
};

}  // namespace shoal::worker::dns
