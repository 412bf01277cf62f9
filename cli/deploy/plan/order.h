// StartOrder: decides how a service copes with the services that are still starting. Pure.
//
// A plain `depends_on` does not need health, because only the dependent may be able to make its
// dependency healthy. Such a dependent may crash until the dependency answers, so its update gets a
// grace period in which the managers retry failed tasks.
#pragma once

#include <map>
#include <string>

#include "cli/deploy/plan/plan.h"

namespace shoal::cli::deploy {

class StartOrder {
 public:
  explicit StartOrder(const Plan& plan) : plan_(plan) {}

  // Call this with each observation of a service after it was sent.
  void observe(const Service& service, const Observation& seen, Instant now);

  // Returns whether `service` may begin although `dependency` is not ready.
  bool may_pass(const Service& service, const Dependency& dependency, Instant now) const;
  // Returns for how long the new tasks of `service` may fail, or zero.
  Duration grace_of(const Service& service) const;
  // Returns the service with the label that tells the managers its grace period.
  Service with_grace(Service service, const Facts& facts) const;

 private:
  // A service whose new tasks get its traffic, but have not passed a health check.
  struct Starting {
    Instant since;
    Duration budget;  // Its tasks become unhealthy after this time.
  };

  // Returns the direct and indirect dependencies, each with whether one of the links to it waits
  // for its health or its completion.
  std::map<std::string, bool> dependencies_of(const Service& service) const;

  const Plan& plan_;
  std::map<std::string, Starting> starting_;  // by the service's key
};

}  // namespace shoal::cli::deploy
