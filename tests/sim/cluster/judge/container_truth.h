// ContainerTruth knows which standalone containers really run, which interfaces they have, and
// which of them ought to run. It derives the last from the ledger and Docker's restart policies.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "tests/sim/cluster/judge/truth.h"
#include "tests/sim/cluster/ledger.h"

namespace shoal::cluster_sim::judge {

struct ContainerFacts {
  const Standalone* asked = nullptr;
  Instant started = kLongAgo;  // its latest run
  Instant seen_running = kLongAgo;
  const NodeFacts* node = nullptr;  // Its host was this node when `due` last began.
  // It has run on all its networks, and only crashes, reboots and `restart` have interrupted it
  // since. It ends whenever a user could not be sure of that, as after a stop that failed.
  Period due;
  std::map<NetworkId, worker::LocalEndpoint> kept;  // its interfaces when `due` last began
};

class ContainerTruth {
 public:
  // A healthy host has saved a start after this time.
  static constexpr Duration kSettleTime = 3s;

  ContainerTruth(const Truth& truth, Ledger& ledger)
      : truth_(truth), ledger_(ledger), hosts_(truth.hosts().size()) {}

  // Call it after each Truth::refresh().
  void refresh();
  // Adds the containers that are new in the ledger.
  void follow_ledger();
  void starting(const std::string& id);
  void exited(const std::string& id, int code);
  // The container no longer has to run, or to keep its addresses.
  void acquit(const Standalone& container);

  const Ledger& ledger() const { return ledger_; }
  const std::map<std::string, ContainerFacts>& all() const { return facts_; }
  // These three return null if there is none.
  const ContainerFacts* owner_of(const manager::Endpoint& lease) const;
  const Standalone* owner_of(HostIndex host, const worker::LocalEndpoint& interface) const;
  const Container* stored(const Standalone& container) const;
  bool runs(const Standalone& container) const;
  bool is_listed_as_restarting(const Standalone& container) const;
  std::map<NetworkId, worker::LocalEndpoint> interfaces(const Standalone& container) const;
  // Whether a `restart` is under way, or has just ended.
  bool is_restarting(const Standalone& container) const;

  // The host is not healthy.
  const Period& ailing(HostIndex host) const { return hosts_.at(host).ailing; }
  // Its daemon could run, but a start could fail.
  const Period& impaired(HostIndex host) const { return hosts_.at(host).impaired; }

 private:
  struct HostFacts {
    Period ailing;
    Period impaired;
    uint64_t boots = 0;
  };

  ContainerFacts& facts_of(const std::string& id);
  bool is_in_doubt(const ContainerFacts& facts) const;
  bool has_settled(const ContainerFacts& facts) const;

  const Truth& truth_;
  Ledger& ledger_;
  std::vector<HostFacts> hosts_;
  std::map<std::string, ContainerFacts> facts_;
};

}  // namespace shoal::cluster_sim::judge
