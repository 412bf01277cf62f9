// Traffic finds what lives. If a healthy node can reach a running task that it knows of, its
// requests through the mesh, the virtual IP and DNS stop failing within 15 s, with or without
// managers.
//
// A node knows of the backends that the managers have sent to it. After 75 s in reach of a quorum,
// it also has to know of those that they list. The clients try every address that a request could
// get, and each address has a clock of its own.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "tests/sim/cluster/clients.h"
#include "tests/sim/cluster/judge/truth.h"

namespace shoal::cluster_sim::judge {

class TrafficFindsLife {
 public:
  TrafficFindsLife(const Truth& truth, Verdicts& verdicts)
      : truth_(truth), verdicts_(verdicts), clocks_(verdicts) {}

  void check();

 private:
  struct Attempt {
    const Client& client;
    const ServiceFacts& service;
    const Life& alive;  // The client could use this task.
    Way way;
  };

  void note_known_ends(HostIndex host);
  bool knows_end_of(HostIndex host, const Life& life) const;
  bool knows_of(HostIndex host, const Life& life) const;
  const Life* usable_task(HostIndex host, const std::vector<const Life*>& serving) const;
  void send(const Attempt& attempt);
  void failed(const Attempt& attempt, const Ip& address, Delivery delivery);
  std::optional<Exception> exception_for(const Attempt& attempt, const Life& target,
                                         Delivery delivery) const;
  std::string circumstance(const Attempt& attempt, const Life& target, Delivery delivery) const;

  const Truth& truth_;
  Verdicts& verdicts_;
  // The flag says whether the path works, because its break or repair is a new event.
  Clocks<std::tuple<HostIndex, manager::ServiceId, Way, Ip, bool>> clocks_;
  // The checks in which a healthy host had the confirmed end of a task.
  std::map<std::pair<HostIndex, manager::TaskId>, int> known_ends_;
};

}  // namespace shoal::cluster_sim::judge
