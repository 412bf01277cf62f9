// Updates of networks hold. Once `network update` has returned, each node that it did not name
// sends and accepts only the transport that the operator asked for, also after a restart. The other
// nodes catch up. Two nodes that answer the managers never drop each other's frames, and a refused
// command changes nothing.
//
// The hosts' tables are judged in the moment of the return and after each change, without a delay.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <vector>

#include "tests/sim/cluster/judge/truth.h"
#include "tests/sim/cluster/ledger.h"

namespace shoal::cluster_sim::judge {

class UpdatesHold {
 public:
  UpdatesHold(const Truth& truth, const Ledger& ledger, Verdicts& verdicts)
      : truth_(truth), ledger_(ledger), verdicts_(verdicts) {}

  // Call these three after the truth or the history has followed.
  void check();
  void applied(const std::vector<manager::Change>& changes);
  void recovered();

  void answered(const NetworkRequest& request);
  // The host's daemon has made a pass over its tables.
  void programmed(HostIndex host);

 private:
  // What a command that has returned promises, until the opposite update begins.
  struct Promise {
    bool encrypted = false;
    std::set<NodeId> lagging;
  };
  // A network has one from its first update on.
  struct Watch {
    std::set<NodeId> silent;    // These may have missed a stage.
    std::set<NodeId> unlisted;  // These were silent and had no endpoint when an update last ended.
    std::optional<Promise> promise;
  };

  const NetworkFacts& facts_of(const NetworkId& network) const {
    return truth_.history().networks().at(network);
  }
  const KernelTables& kernel_of(HostIndex host) const {
    return truth_.cluster().machine(host).kernel;
  }
  const NodeId& node_of(HostIndex host) const { return truth_.cluster().machine(host).node.id; }
  bool is_member(HostIndex host) const;
  bool has_endpoint(const NodeId& node, const NetworkId& network) const;
  bool is_undone(const NetworkFacts& network, const Promise& promise) const;
  void note_running();
  void note_silent(Watch& watch) const;
  void check_promise(const NetworkId& network, const Watch& watch, HostIndex host);
  void check_peers(const NetworkId& network, const Watch& watch, HostIndex host);
  void check_refusal(const NetworkFacts& network, const NetworkRequest& request);

  const Truth& truth_;
  const Ledger& ledger_;
  Verdicts& verdicts_;
  std::map<NetworkId, Watch> watches_;
  Period running_;  // Some network has an update under way.
};

}  // namespace shoal::cluster_sim::judge
