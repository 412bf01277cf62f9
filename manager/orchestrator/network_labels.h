// Compares a service's policy, floating addresses and port labels with the rest of the cluster. A
// request is refused for the same problems that a stored service raises as health warnings. Pure.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "base/types/health_warning.h"
#include "manager/store/store.h"
#include "model/container_summary.h"
#include "model/policy/rules.h"
#include "model/settings/service_labels.h"

namespace shoal::manager {

// Returns the networks of the service that cannot enforce its policy.
std::vector<LabelProblem> find_policy_problems(const Store& store, const ServiceSpec& spec,
                                               const PolicyText& policy,
                                               const ContainerSummary& container);
// Returns why the address cannot float, if the cluster uses it for something else.
std::optional<LabelProblem> floating_problem(const Store& store, const Ip& address);

std::vector<HealthWarning> network_label_warnings(const Store& store, const Service& service,
                                                  const ContainerSummary& container);

// Tracks the names in shoal.allow.in that match no service. They depend on all services, so they
// cannot be computed with the other warnings of one service.
class UnknownPolicyNames {
 public:
  void load(const Store& store);
  // Returns whether the warnings may have changed.
  bool applied(const Store& store, const std::vector<Change>& changes);
  const std::vector<HealthWarning>& warnings() const { return warnings_; }

 private:
  struct Owner {
    std::string subject;
    ServiceId service;  // empty: a standalone endpoint
    std::string rules;
  };

  // Each returns whether the warnings may have changed.
  bool note(const Service& service, bool removed);
  bool note(const Endpoint& endpoint, bool removed);
  void refresh(const Store& store);

  std::map<std::string, Owner> owners_;  // by the ID of the service or endpoint
  std::vector<HealthWarning> warnings_;
};

}  // namespace shoal::manager
