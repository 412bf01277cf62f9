#include "manager/control/gossip_keys.h"

#include <algorithm>

#include "base/codec/crc32c.h"

namespace shoal::manager::control {
namespace {

constexpr uint64_t kKeySequences = uint64_t{1} << 16;
constexpr uint64_t kRemovalMarks = uint64_t{1} << 24;

uint64_t removal_mark_of(uint64_t key_id) { return key_id / kKeySequences % kRemovalMarks; }

// Never 0, which marks the keys from before any removal. A removed manager can forge certificates,
// and so fetch new keys, until the root CA is replaced. A new root therefore changes the mark too.
uint64_t removal_mark_of(const Cluster& cluster) {
  const uint32_t root = crc32c(as_bytes(cluster.root_certificate));
  return crc32c(as_bytes(cluster.removed_nodes.back().id.view()), root) % (kRemovalMarks - 1) + 1;
}

}  // namespace

uint64_t next_gossip_key_id(const Cluster& cluster) {
  uint64_t id = 0;
  for (const GossipKey& key : cluster.gossip_keys.keys) id = std::max(id, key.id + 1);
  if (cluster.removed_nodes.empty()) return id;
  const uint64_t mark = removal_mark_of(cluster);
  return id + (mark + kRemovalMarks - removal_mark_of(id)) % kRemovalMarks * kKeySequences;
}

bool has_exposed_gossip_key(const Cluster& cluster) {
  if (cluster.removed_nodes.empty()) return false;
  const uint64_t mark = removal_mark_of(cluster);
  return std::ranges::any_of(cluster.gossip_keys.keys, [mark](const GossipKey& key) {
    return removal_mark_of(key.id) != mark;
  });
}

bool GossipKeyPacer::may_rotate(bool all_current, Instant now) {
  if (!all_current) {
    current_since_.reset();
    if (!waiting_since_) waiting_since_ = now;
    return now - *waiting_since_ >= kMaxWait;
  }
  if (!current_since_) current_since_ = now;
  if (now - *current_since_ < kSettleTime) return false;
  *this = {};
  return true;
}

}  // namespace shoal::manager::control
