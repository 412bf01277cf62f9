// Turns what nodes report to a restored or forced cluster into commands. A node reports twice:
//
//   1. Its holdings precede its assignments. The leader adopts its standalone endpoints,
//      quarantines every other address that it has heard of, and encrypts each overlay that the
//      node has as encrypted.
//   2. Its unknown tasks follow its assignments, until they have all stopped.
//
// manager/orchestrator/recovery_wait.h decides which services wait for that. Pure.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "manager/control/commands.h"
#include "manager/store/store.h"
#include "model/container_summary.h"

namespace shoal::manager {

// The address may be in use on a node that is cut off, and nobody reports when that ends.
inline constexpr Duration kRecoveryQuarantine = std::chrono::hours(7 * 24);
// A node with unknown tasks of more services than this counts as running every service.
inline constexpr size_t kMaxStoppingServices = 256;

// See proto/dispatch.proto.
struct Holdings {
  std::vector<Endpoint> endpoints;
  std::vector<std::pair<NetworkId, Ip>> addresses;
  std::map<std::string, std::vector<NodeId>> backends;  // by the name of the service
  std::map<NodeId, std::string> hostnames;
  std::map<NetworkId, OverlayTransport> encrypted;
};

// Returns the commands in the order in which they must be proposed. `node` must exist.
std::vector<Command> plan_holdings(const Store& store, const Node& node, const Holdings& holdings,
                                   const SummarizeContainer& summarize, control::Draw draw);

// RecoveryReports keeps Node::recovery in step with the nodes' unknown tasks and with releases.
class RecoveryReports {
 public:
  static constexpr Duration kRetry = std::chrono::seconds(2);

  explicit RecoveryReports(const Store& store) : store_(store) {}

  void clear() { unknown_.clear(); }
  void take(const NodeId& node, std::set<std::string> services);
  // A service may have been released or removed.
  void review() {
    if (!store_.recovering_nodes().empty()) due_ = Instant{};
  }
  std::vector<RecoverNode> take_commands(Instant now);
  Instant next_deadline() const { return due_; }

 private:
  const Store& store_;
  std::map<NodeId, std::set<std::string>> unknown_;
  Instant due_ = Instant::max();
};

}  // namespace shoal::manager
