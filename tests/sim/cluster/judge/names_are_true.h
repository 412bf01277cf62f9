// A standalone container's name resolves only while that container runs, and never leads to a
// stranger: a container, task or namespace that has never had the name.
//
// OverlaysHold checks that the name of an attached endpoint does resolve.
#pragma once

#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "tests/sim/cluster/clients.h"
#include "tests/sim/cluster/judge/container_truth.h"

namespace shoal::cluster_sim::judge {

class NamesAreTrue {
 public:
  NamesAreTrue(const Truth& truth, const ContainerTruth& containers, Verdicts& verdicts)
      : truth_(truth),
        containers_(containers),
        verdicts_(verdicts),
        strangers_(verdicts),
        stale_(verdicts) {}

  void applied(const std::vector<manager::Change>& changes);
  void check();

 private:
  // One address in the answer that a client got for a name.
  using Answer = std::tuple<HostIndex, std::string, Ip>;
  // The managers have given the name and the address to these containers.
  struct Claim {
    NetworkId network;
    std::vector<const Standalone*> owners;
  };

  void check_stranger(const Answer& answer, const NetworkId& network);
  bool answers_to(const Standalone& container, const std::string& name, const Ip& address) const;
  void check_stale(const Answer& answer, const Claim& claim);

  const Truth& truth_;
  const ContainerTruth& containers_;
  Verdicts& verdicts_;
  std::set<std::string> names_;
  std::map<std::pair<std::string, Ip>, Claim> claims_;
  Clocks<Answer> strangers_;
  Clocks<Answer> stale_;
};

}  // namespace shoal::cluster_sim::judge
