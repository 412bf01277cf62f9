// The cache log has the changes since the assignment cache was last written whole.
//
//   record(the checksum of the cache file) | record(Assignments or ClusterInfo) ...
//   record = varint size | frame
//
// In a record of assignments, a view omits its backends, and `complete` replaces only the nodes,
// the endpoints and the identities. Records of version 1 have no networks, nodes or views.
//
// A log that names another cache file is ignored, as is everything from the first damaged record
// on. Such a record was never acknowledged, unless the disk has failed. Thread-safe: no state.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "base/codec/bytes.h"
#include "worker/sandbox/state/frame.h"
#include "worker/session/messages.h"

namespace shoal::worker {

inline constexpr std::string_view kCacheLogFile = "cluster.changes";
inline constexpr FrameKind kCacheLogKind{{'S', 'H', 'C', 'L'}, 2, "the assignment cache's log"};

struct CacheChanges {
  std::vector<Assignments> lists;
  std::optional<ClusterInfo> cluster{};  // the latest
};

// `cache` is the content of the cache file.
Bytes begin_cache_log(ByteView cache);
Bytes encode_cache_changes(const CacheChanges& changes);
CacheChanges decode_cache_log(ByteView log, ByteView cache);

void apply_cache_changes(const CacheChanges& changes, ClusterInfo& cluster, Assignments& cache);

}  // namespace shoal::worker
