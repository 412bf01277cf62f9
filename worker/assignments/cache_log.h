// The cache log has the changes since the assignment cache was last written whole. It records only
// what a task's start or end changes: backends, the endpoints of local tasks, and identities.
//
//   record(the checksum of the cache file) | record(Assignments) ...
//   record = varint size | frame
//
// A log that names another cache file is ignored, as is everything from the first damaged record
// on. Such a record was never acknowledged, unless the disk has failed. Thread-safe: no state.
#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "base/codec/bytes.h"
#include "worker/sandbox/state/frame.h"
#include "worker/session/messages.h"

namespace shoal::worker {

inline constexpr std::string_view kCacheLogFile = "cluster.changes";
inline constexpr FrameKind kCacheLogKind{{'S', 'H', 'C', 'L'}, 1, "the assignment cache's log"};

// `cache` is the content of the cache file.
Bytes begin_cache_log(ByteView cache);
Bytes encode_cache_changes(std::span<const Assignments> changes);
std::vector<Assignments> decode_cache_log(ByteView log, ByteView cache);

void apply_cache_changes(std::span<const Assignments> changes, Assignments& cache);

}  // namespace shoal::worker
