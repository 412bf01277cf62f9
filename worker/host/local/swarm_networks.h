// SwarmNetworks keeps this node's instances of swarm-scoped bridge, macvlan and ipvlan networks.
//
// The managers store only the spec of such a network. The first attach on a node creates a local
// network with the same ID and name, from the node's config-only network if the spec names one. The
// instance is removed when it has no endpoint and no attach is under way. Instances are stored like
// other local networks, so their endpoints survive a restart without the managers.
//
// Creations and removals run one after another. The strand owns this object.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/runtime/serial.h"
#include "base/runtime/unanswered.h"
#include "base/types/lifetime.h"
#include "worker/host/local/book.h"
#include "worker/host/local/ports.h"
#include "worker/sandbox/attach_request.h"

namespace shoal::worker {

class SwarmNetworks {
 public:
  // The operations of LocalNetworks that an instance needs.
  struct Home {
    std::function<const Book&()> book;
    std::function<void(const manager::Network&, std::function<void(Status)>)> create;
    std::function<void(const NetworkId&, std::function<void(Status)>)> remove;
  };

  SwarmNetworks(LocalPorts& ports, Home home);
  // Answers the attaches that still wait for their turn.
  ~SwarmNetworks() { unanswered_.answer_all(left_open()); }

  // Returns the swarm-scoped network that a reference means: the cluster's record, or else this
  // node's instance. A local network hides a network of the cluster with the same name.
  std::optional<manager::Network> find(const std::string& reference) const;
  // Creates the instance of a result of find() if it is missing, and keeps it while `run` attaches.
  template <typename Outcome, typename Run>
  void attach(const manager::Network& network, bool for_task, AttachRequest request, Run run,
              std::function<void(Result<Outcome>)> done) {
    request.network = network.id.str();
    const auto finish = [this, id = network.id,
                         done = unanswered_.keep(std::move(done))](Result<Outcome> outcome) {
      release(id);
      done(std::move(outcome));
    };
    acquire(network, for_task, [request = std::move(request), run, finish](const Status& ready) {
      if (!ready) return finish(ready.error());
      run(request, finish);
    });
  }
  // Removes the instances that are no longer needed.
  void remove_unused();

 private:
  // release() follows, whatever the result is.
  void acquire(const manager::Network& network, bool for_task,
               const std::function<void(Status)>& done);
  void release(const NetworkId& id);
  void remove_if_unused(const NetworkId& id);

  LocalPorts& ports_;
  const Home home_;
  Lifetime lifetime_;
  Serial changes_;
  Unanswered unanswered_;
  std::map<NetworkId, size_t> attaching_;  // counts the attaches that are under way
};

// Checks what can be known about a new swarm-scoped network without the nodes' configuration.
Status check_swarm_network(const manager::NetworkSpec& spec);
// Returns kConflict if an instance has an endpoint that is not a task's. The managers know only the
// services that use the network.
Status check_only_tasks(const Book& book, const manager::Network& instance);

}  // namespace shoal::worker
