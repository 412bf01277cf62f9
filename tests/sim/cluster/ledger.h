// The ledger lists what users have asked of standalone containers and of networks, and the answers.
// The judge reads it, as it reads the services' specs from the store. It also has the database's
// rows, which the judge enters and the operator knows.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/types/id.h"
#include "base/types/ip.h"
#include "base/types/result.h"
#include "tests/sim/cluster/engine/process.h"
#include "tests/sim/cluster/fakes/volumes.h"
#include "tests/sim/cluster/search/plan.h"

namespace shoal::cluster_sim {

// A request that has reached the container's daemon.
struct ContainerRequest {
  enum class Kind : uint8_t { kStart, kRestart, kStop, kRemove };

  Kind kind = Kind::kStart;
  std::weak_ptr<Process> daemon;
  Instant asked;
  Instant ended = Instant::max();  // The user may have stopped waiting earlier.
  Status status = ok_status();

  bool is_open() const { return ended == Instant::max(); }
};

struct Standalone {
  std::string id;  // It is also the container's hostname, which its leases carry.
  HostIndex host = 0;
  PlannedContainer::Policy policy = PlannedContainer::Policy::kNo;
  std::vector<std::string> networks;
  std::optional<Ip> fixed;      // on the first network
  std::set<std::string> names;  // all that a user has asked for
  std::deque<ContainerRequest> requests;
};

struct ForcedDisconnect {
  std::string network;
  std::string name;
  Instant asked;
  std::shared_ptr<std::optional<Status>> outcome;
};

// One run of `network update`.
struct NetworkRequest {
  std::string network;
  bool encrypts = true;
  bool force = false;
  std::optional<Prefix> subnet{};

  Instant asked{};
  Instant ended = Instant::max();
  Status status = ok_status();
  uint64_t update = 0;       // the ID of the update that it follows; 0: none yet
  std::set<NodeId> named{};  // A successful answer names these nodes as unconfirmed.
  bool uncertain = false;    // A call got no answer, and may take effect at any time.

  bool is_open() const { return ended == Instant::max(); }
};

// The data of the database, which it mounts at kRowsTarget.
struct Rows {
  std::string name;                // of its volume, or its path
  FilesPtr latest;                 // The database has last written to these files. It may be null.
  std::set<std::string> services;  // These have mounted the rows.
  std::set<NodeId> nodes;          // These have had them, or were to get them.
  bool released = false;           // The rows were lost, and the operator has said so.
};

struct Ledger {
  // Ends the requests whose daemons have exited.
  void end_abandoned(Instant now) {
    for (auto& [id, container] : containers) {
      for (ContainerRequest& request : container.requests) {
        const std::shared_ptr<Process> daemon = request.daemon.lock();
        if (!request.is_open() || (daemon && daemon->alive())) continue;
        request.ended = now;
        request.status = unavailable("the daemon has exited");
      }
    }
  }

  std::map<std::string, Standalone> containers;  // by ID, also after their removal
  std::vector<ForcedDisconnect> forced;
  std::multiset<HostIndex> leaving;  // A `leave` is under way on these hosts.
  std::deque<NetworkRequest> network_requests;
  // The judge looks at the hosts in the moment in which the command returns.
  std::function<void(const NetworkRequest&)> on_network_answer;
  Rows rows;
  // The judge calls it for each step of a move; see kMaxMoveSteps.
  std::function<void()> on_move_step = [] {};
};

}  // namespace shoal::cluster_sim
