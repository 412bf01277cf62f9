// Outages finds the services that are down although they could run, and what took them down. Two
// outcomes judge them: DeadIsReplaced and OperatorsDoNoHarm.
//
// A service is up while one of its tasks serves, and a healthy node on the managers' side reaches
// that task and lists it as a backend. TrafficFindsLife judges the rest of a request's way.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/cluster/judge/truth.h"

namespace shoal::cluster_sim::judge {

inline constexpr Duration kOutageLimit = 75s;

struct Outage {
  enum class Cause : uint8_t { kDeath, kDrain, kScaleDown, kStartFirstUpdate, kOtherChange };

  const ServiceFacts* service = nullptr;
  const Life* last = nullptr;  // This task served last.
  Cause cause = Cause::kDeath;
  Instant began;
  bool last_was_sound = false;  // Its host was healthy then, and reached the managers.
};

class Outages {
 public:
  explicit Outages(const Truth& truth) : truth_(truth) {}

  // Returns the outages of services that have served, may restart and have no lasting storage,
  // while there is a quorum and a healthy node that fits.
  std::vector<Outage> find();

  // Returns the time of the latest fault or change that gave the managers something new to do.
  // The end of an eviction hold is such an event too.
  Instant last_event(const Outage& outage) const;
  Duration configured_delay(const Outage& outage) const;
  std::optional<Exception> exception_for(const Outage& outage) const;
  std::string circumstance(const Outage& outage) const;
  std::string describe(const Outage& outage) const;

 private:
  struct State {
    std::vector<const Life*> serving;  // when the service was last up
    std::optional<Outage> outage;
  };

  bool gets_traffic(const Life& life) const;
  std::optional<HostIndex> fitting_host(const ServiceFacts& service) const;
  Outage::Cause cause_of(const Life& life) const;
  Outage begin(const ServiceFacts& service, const std::vector<const Life*>& served) const;

  const Truth& truth_;
  std::map<manager::ServiceId, State> states_;
};

}  // namespace shoal::cluster_sim::judge
