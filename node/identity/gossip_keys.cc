#include "node/identity/gossip_keys.h"

#include "base/codec/text.h"
#include "base/runtime/files.h"
#include "node/identity/identity.h"
#include "worker/assignments/cache_log.h"
#include "worker/session/wire.h"

namespace shoal::node {

Result<std::string> list_gossip_keys(const std::string& state_dir) {
  const Identity identity = SHOAL_TRY(load_identity(state_dir));
  const std::string path = state_dir + "/" + std::string(worker::kCacheFile);
  const auto file = read_file(path, worker::kMaxCacheFile);
  if (!file && file.error().code == ErrorClass::kNotFound) {
    return not_found(
        "the node in " + state_dir +
        " has not received gossip keys yet: start shoald and let it connect to a manager");
  }
  if (!file) return file.error();
  worker::CachedCluster cached = SHOAL_TRY(worker::decode_cache(as_bytes(*file), path));
  const std::string log_path = state_dir + "/" + std::string(worker::kCacheLogFile);
  if (const auto log = read_file(log_path, worker::kMaxCacheFile)) {
    worker::apply_cache_changes(worker::decode_cache_log(as_bytes(*log), as_bytes(*file)),
                                cached.cluster, cached.assignments);
  }
  std::string out = "# cluster " + identity.cluster.str() + "\n";
  for (const manager::GossipKey& key : cached.cluster.gossip_keys.keys) {
    out += std::to_string(key.id) + " " + to_hex(as_bytes(key.key)) + "\n";
  }
  return out;
}

}  // namespace shoal::node
