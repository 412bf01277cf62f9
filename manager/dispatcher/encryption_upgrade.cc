#include "manager/dispatcher/encryption_upgrade.h"

#include <algorithm>
#include <utility>

#include "base/types/strings.h"
#include "manager/store/cluster_version.h"

namespace shoal::manager {
namespace {

std::string describe_unreached_nodes(const Store& store, const Reach& reach) {
  constexpr size_t kMaxNamedPaths = 3;
  std::vector<std::string> items;
  items.reserve(reach.blocked.size() + reach.silent.size());
  for (const auto& [from, to] : reach.blocked) {
    items.push_back(store.node_name(from) + " cannot reach " + store.node_name(to));
  }
  for (const NodeId& node : reach.silent) {
    items.push_back(store.node_name(node) + " does not answer");
  }
  std::ranges::sort(items);  // Every change of the text is sent to all nodes.
  return items.empty() ? "" : " (" + abbreviated_list(items, kMaxNamedPaths) + ")";
}

}  // namespace

bool EncryptionUpgrade::is_undecided() const {
  const Cluster* cluster = store_.cluster();
  return cluster != nullptr && !cluster->encrypt_by_default &&
         !cluster->settings.encrypt_by_default.has_value();
}

bool EncryptionUpgrade::is_upgraded() const {
  return cluster_version(store_) >= std::to_underlying(ClusterVersion::k0_7);
}

Instant EncryptionUpgrade::next_deadline() const {
  return is_undecided() && is_upgraded() ? due_ : Instant::max();
}

std::optional<uint64_t> EncryptionUpgrade::take_check(Instant now) {
  if (now < next_deadline()) return std::nullopt;
  due_ = Instant::max();
  return ++check_;
}

void EncryptionUpgrade::checked(uint64_t check, const Reach& reach, Instant now) {
  if (check != check_) return;
  passed_ = reach.complete();
  obstacle_ = describe_unreached_nodes(store_, reach);
  due_ = now + pause_;
  const auto nodes = static_cast<int64_t>(store_.nodes().size());
  pause_ = std::min<Duration>(2 * pause_, kMaxPause + (nodes * kPausePerNode));
}

std::optional<SetClusterSettings> EncryptionUpgrade::take_command() {
  if (!std::exchange(passed_, false) || !is_undecided()) return std::nullopt;
  // With the expected version, the command cannot overwrite an operator's concurrent choice.
  const Cluster& cluster = *store_.cluster();
  SetClusterSettings op{.expected_version = cluster.version, .settings = cluster.settings};
  op.settings.encrypt_by_default = true;
  return op;
}

void EncryptionUpgrade::clear() {
  ++check_;
  due_ = Instant();
  pause_ = kFirstPause;
  passed_ = false;
  obstacle_.clear();
}

std::string EncryptionUpgrade::waits_for() const {
  if (!is_undecided()) return "";
  const std::string reach = "reach each other on 7947/udp";
  if (is_upgraded()) return "all nodes " + reach + obstacle_;
  const std::string release(release_name(std::to_underlying(ClusterVersion::k0_7)));
  return "all nodes run " + release + " and " + reach;
}

}  // namespace shoal::manager
