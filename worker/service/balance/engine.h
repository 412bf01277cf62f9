// BalanceEngine: the tables of all namespaces of this host that are on networks with services.
// Owned by the balancer's thread (worker/kernel/plane_loop.h), which tells it by calls what is new
// and calls pass() periodically. A pass checks the namespaces whose ruleset changed, those with
// unfinished work, and one ScanRound slice of the others.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "worker/kernel/background_closer.h"
#include "worker/kernel/handles.h"
#include "worker/kernel/look.h"
#include "worker/service/balance/departed_backends.h"
#include "worker/service/balance/ruleset_watch.h"
#include "worker/service/balance/space_table.h"
#include "worker/service/balance/vip_lists.h"

namespace shoal::worker {

class BalanceEngine {
 public:
  struct State {};  // all is told by calls
  struct Pass {
    size_t ops = 0;
    size_t checked = 0;  // namespaces
    bool interrupted = false;
    std::set<std::string> problems;

    bool failed() const { return !problems.empty(); }
    std::set<std::string> failures() const { return problems; }
  };

  static Result<std::unique_ptr<BalanceEngine>> open();

  // The networks that the namespace is on now. Without any, nothing of ours is left in it.
  Status lead(const NamespaceRef& space, std::vector<NetworkId> networks);
  // In every namespace on their networks.
  void change(std::span<const VipChange> changes);
  void reset_flows(const LostBackends& lost);

  void set_state(State) {}
  bool has_state() const { return !spaces_.empty(); }
  // Repairs.
  Pass pass(Look look, bool repairing);
  void set_hurried(std::function<bool()> hurried) { hurried_ = std::move(hurried); }
  bool handle_event(uint64_t) { return false; }
  WatchSet& watches() { return watches_; }

 private:
  struct Space {
    std::string key;
    NamespaceRef ref;
    std::vector<NetworkId> networks;
    std::optional<SpaceTable> table;  // once there was something to lead to
    bool looked = false;              // for what an earlier process left
    bool due = false;                 // not as it should be
    std::map<Ip, Ip> chosen;          // The table's one backend of each VIP with client affinity.
  };

  BalanceEngine(WatchSet watches, uint64_t salt) : watches_(std::move(watches)), salt_(salt) {}
  uint64_t client_of(const Space& space) const { return salt_ ^ space.ref.inode; }
  SpaceTable::Vips wanted(Space& space) const;
  Status open_table(Space& space);
  void close_table(Space& space);
  Result<size_t> make(Space& space, const std::set<Ip>& missing = {});
  Result<size_t> check(Space& space);
  Status take_away(Space& space);
  SpaceTable::Change choose(Space& space, const VipEdit& edit) const;
  Status edit_table(Space& space, std::span<const VipEdit* const> edits,
                    const std::set<Ip>& missing);

  WatchSet watches_;
  BackgroundCloser closer_;
  std::function<bool()> hurried_;
  const uint64_t salt_;  // of this host's clients: a namespace's inode is another's elsewhere
  VipLists vips_;
  std::map<std::string, Space> spaces_;  // by device and inode
  RulesetWatch rulesets_;
  ScanRound<std::string> round_;
  std::set<std::string> pending_;   // The next pass checks these namespaces.
  std::set<std::string> draining_;  // See SpaceTable::is_draining().
  std::set<std::string> expiring_;  // These were draining when the current period began.
  bool interrupted_ = false;        // The last pass gave way to a change.
};

}  // namespace shoal::worker
