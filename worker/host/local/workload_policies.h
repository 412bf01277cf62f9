// WorkloadPolicies decides which network policy applies to a workload's endpoints on this host's
// bridges: a standalone container's own, or the service's for a task. No I/O.
//
// The ingress network gives a task a gateway endpoint. If the task's other networks are all
// internal, its `out` is therefore "none", unless the service has a list of its own.
//
// The record of each such endpoint holds the policy that was applied last. It changes only when the
// new policy is known, so a restarted daemon, or a task whose service was removed, opens nothing.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "worker/host/hostnet/host_state.h"
#include "worker/sandbox/endpoint_table.h"
#include "worker/session/catalogue.h"

namespace shoal::worker {

class PolicyResolver;

inline constexpr char kNoRules[] = "none";

// Returns the DNS servers that a workload's endpoints ask for.
std::vector<ZonedIp> name_servers_in(const EndpointTable::List& endpoints);
// `ports` are PortBinding's texts.
HostPolicy host_policy_of(const manager::PolicyText& policy, const std::vector<ZonedIp>& servers,
                          const std::vector<std::string>& ports);

class WorkloadPolicies {
 public:
  // Both must live until the next call, and both may be null.
  void follow(const Catalogue* catalogue, PolicyResolver* services);
  void forget_cluster();

  // Returns the policy, without `in`, of the workload that has these endpoints, if that is known
  // and differs from `held`.
  std::optional<manager::PolicyText> change_for(const manager::PolicyText& held,
                                                const EndpointTable::List& endpoints) const;
  // Returns whether these endpoints are a task's whose networks, except ingress, are all internal.
  bool is_published_and_internal(const EndpointTable::List& endpoints) const;
  // Returns an empty ID unless the endpoint is known to belong to a task.
  ServiceId service_of(const manager::Endpoint& endpoint) const;
  const Catalogue* catalogue() const { return catalogue_; }
  // These are HostState's. The pointer changes only with the addresses.
  const std::shared_ptr<const std::vector<Ip>>& cluster_addresses() const { return addresses_; }
  bool cluster_confirmed() const { return confirmed_; }

 private:
  const Catalogue* catalogue_ = nullptr;
  PolicyResolver* services_ = nullptr;
  bool confirmed_ = false;  // by a leader; the cache may be older than the endpoints' records
  std::shared_ptr<const std::vector<Ip>> addresses_;
};

}  // namespace shoal::worker
