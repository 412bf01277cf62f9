// A copy is a named local volume or a bound path on one node. Each node reports its copies, and the
// managers store the last report, so that a silent node counts by it.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "model/objects.h"

namespace shoal::manager {

// One report must fit into a raft entry. A longer list first loses the marks without files, and
// then its last live copies.
inline constexpr size_t kMaxReportedCopies = 4096;
inline constexpr size_t kMaxCopyReportBytes = size_t{384} << 10;

// The numbers are stored.
enum class CopyState : uint8_t {
  kLive = 0,      // A volume that has files and no mark. Paths are listed only with a mark.
  kOutdated = 1,  // A move has marked it, and no task starts on it.
  kSetAside = 2,  // It was renamed to make room, and keeps its files.
};

// Returns "live", "outdated" or "set aside".
std::string_view copy_state_name(CopyState state);

struct DataCopy {
  std::string name;  // of the volume, or an absolute path; the present one, also if set aside
  CopyState state = CopyState::kLive;
  WallTime since{};        // when it was marked or set aside
  NodeId moved_to{};       // for an outdated copy: the node that got the data
  std::string original{};  // for a copy that was set aside: the name that it had
  bool only_mark = false;  // The files of an outdated copy were removed.

  friend bool operator==(const DataCopy&, const DataCopy&) = default;
};

// The last report of one node. It ends with the node.
struct NodeCopies {
  NodeId node;
  std::vector<DataCopy> copies{};  // as reportable_copies() returns them
  uint64_t version = 0;
  Unknown unknown{};

  // Returns null if the node has reported no copy of that name.
  const DataCopy* find(std::string_view name) const;

  friend bool operator==(const NodeCopies&, const NodeCopies&) = default;
};

// Returns the copies that fit into a report, sorted by name, and each name once.
std::vector<DataCopy> reportable_copies(std::vector<DataCopy> copies);

}  // namespace shoal::manager
