// UpdateReporter tells the leader how far this node has followed each running update of a network
// (model/network_update.h).
//
// It reports a version only after the assignment cache and the kernel both have it, so a node that
// has answered cannot return to cleartext by a restart. In the check stage it then probes the new
// transport, and repeats that until all of the chosen peers have answered. Every failure is
// reported and retried.
//
// It reaches the host only through its ports. The strand owns it.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>

#include "base/ports/ports.h"
#include "base/types/lifetime.h"
#include "worker/session/catalogue.h"
#include "worker/types/path_status.h"

namespace shoal::worker {

class UpdateReporter {
 public:
  using Nodes = std::set<NodeId>;

  // A node checks the peers that follow it in the order of IDs, so as many peers check the node.
  static constexpr size_t kMaxCheckedPeers = 8;
  static constexpr Duration kRetryDelay = std::chrono::milliseconds(500);

  // A port may call back before it returns.
  struct Ports {
    // Returns false while the kernel may hold an overlay of the network that `apply` leaves alone.
    std::function<bool(const NetworkId&)> can_apply;
    // These two cover everything that the catalogue has at the time of the call.
    std::function<void(std::function<void(Status)>)> persist;
    std::function<void(const NetworkId&, std::function<void(Status)>)> apply;
    // Returns the other nodes that this one reaches on the network, or nothing while it cannot
    // know them yet.
    std::function<std::optional<Nodes>(const NetworkId&)> peers;
    // Calls back with those of the nodes that have answered.
    std::function<void(PathTransport, const Nodes&, std::function<void(Nodes)>)> probe;
    std::function<void(const manager::NetworkProgress&)> send;
    std::function<std::unique_ptr<Timer>()> make_timer;
  };

  UpdateReporter(const NodeId& self, Ports ports, Clock& clock);

  // `catalogue` has applied `update`. A complete update begins a session, and repeats all reports.
  void follow(const Catalogue& catalogue, const Assignments& update);

 private:
  struct Entry {
    NetworkPtr network;
    std::unique_ptr<Timer> timer;
    Nodes answered;
    std::optional<manager::NetworkProgress> sent;
    Lifetime lifetime;
  };

  void begin(const NetworkPtr& network);
  void attempt(Entry& entry);
  void check(Entry& entry);
  void report(Entry& entry, const Status& applied, const Nodes& checked);
  void retry(Entry& entry, void (UpdateReporter::*step)(Entry&));

  const NodeId self_;
  const Ports ports_;
  Clock& clock_;
  std::map<NetworkId, Entry> entries_;
};

}  // namespace shoal::worker
