// PolicyResolver knows the network policies of this node's workloads. It turns the names in their
// inbound rules into the MACs and addresses that the data plane matches.
//
//   - An update from the leader is applied whole, before any rule is resolved again.
//   - A removed service keeps its policy and its name until its last task has stopped.
//   - The cache can be older than the kernel. Nothing in the kernel may be replaced until
//     confirmed() is true.
//   - Nothing is parsed or resolved unless a caller or a local endpoint needs it.
//
// Pure. The strand owns it.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "model/policy/match.h"
#include "worker/policy/identity_index.h"
#include "worker/policy/inbound_rules.h"
#include "worker/session/catalogue.h"
#include "worker/types/endpoint_policies.h"

namespace shoal::worker {

// The policy of a service or of a standalone endpoint. A change creates a new object.
struct WorkloadPolicy {
  ServiceId service;  // empty: a standalone endpoint
  std::string name;   // of the service or the endpoint
  std::string stack;
  manager::PolicyText text;
  policy::Policy rules;
};
using WorkloadPolicyPtr = std::shared_ptr<const WorkloadPolicy>;

// Returns the policy in a standalone endpoint's spec, or null if it has none.
WorkloadPolicyPtr standalone_policy(const manager::EndpointSpec& spec);

class PolicyResolver {
 public:
  // A local overlay endpoint that has a policy.
  struct Guarded {
    NetworkId network;
    WorkloadPolicyPtr policy;
  };

  // `catalogue` has already applied the cache or the update, and outlives this object.
  explicit PolicyResolver(const Catalogue& catalogue) : catalogue_(catalogue) {}
  void restore(const Assignments& cache);
  // Returns whether confirmed(), or the policy or the ports of a service with a policy, changed.
  bool follow(const Assignments& update);
  // Adds what restore() needs.
  void add_to(Catalogue::Content& cache) const;

  // These report the overlay endpoints of this node. `restored`: an earlier process attached it.
  void add_local(const manager::Endpoint& endpoint, bool restored);
  void remove_local(const EndpointId& id);

  // Whether this process has received a complete assignment from a leader.
  bool confirmed() const { return confirmed_; }
  // Whether of_service() is reliable. It is for the service of every task that may still start.
  bool knows(const ServiceId& service) const { return services_.contains(service); }
  // Returns null unless knows().
  const ServiceView* view_of(const ServiceId& service) const;
  // Returns null if the service has no policy, or is unknown.
  WorkloadPolicyPtr of_service(const ServiceId& service);
  const std::map<EndpointId, Guarded>& guarded() const { return guarded_; }
  // It includes the removed services whose tasks have not stopped yet.
  const policy::ServiceIndex& service_index();

  // These know the networks of guarded(), and also find recently removed endpoints.
  std::optional<NamedPeer> peer(const NetworkId& network, const Mac& mac) const;
  std::optional<NamedPeer> peer(const NetworkId& network, const Ip& address) const;

  // Whether inbound() may have changed since it was last called.
  bool is_stale() const { return inbound_stale_; }
  const EndpointPolicies& inbound();

 private:
  struct Service {
    ServicePtr view;
    WorkloadPolicyPtr policy;  // null until it is needed
  };
  struct Local {
    NetworkId network;
    ServiceId service;
    bool restored = false;
  };
  // One policy on one network.
  struct Resolved {
    InboundRules rules;
    // It is null if the overlay has nothing to enforce or record.
    std::shared_ptr<const vxlan::EndpointPolicy> policy;
    bool edited = false;  // `policy` lacks a change of `rules`.
  };

  bool apply(const Assignments& update);
  void follow_identities(const Assignments& update);
  void edit_rules(const EndpointIdentity& identity, bool added);
  bool follow_services(const Assignments& update);
  bool put_service(ServicePtr view);
  bool drop_departed();
  bool has_identities(const ServiceId& service) const;
  void name_changed(const ServiceId& service);
  void bind(const manager::Endpoint& endpoint);
  void bind_task(const EndpointId& id, const Local& local);
  void set_policy(const EndpointId& id, const NetworkId& network, WorkloadPolicyPtr policy);
  void mark_stale(const NetworkId& network);
  std::optional<NamedPeer> with_names(const NamedPeer* peer) const;
  bool is_ingress(const NetworkId& network) const;
  InboundRules resolve(const Guarded& endpoint);
  void publish(const Guarded& endpoint, Resolved& resolved) const;

  const Catalogue& catalogue_;
  bool confirmed_ = false;
  std::map<ServiceId, Service> services_;
  std::set<ServiceId> departed_;  // These are in services_, but no longer in the cluster.
  std::optional<policy::ServiceIndex> index_;
  std::map<NetworkId, IdentityIndex> identities_;

  std::map<EndpointId, Local> locals_;
  std::map<EndpointId, Guarded> guarded_;
  std::set<EndpointId> unknown_;  // These local endpoints may or may not have a policy.
  std::set<NetworkId> stale_networks_;
  bool inbound_stale_ = false;
  std::map<std::pair<WorkloadPolicyPtr, NetworkId>, Resolved> resolved_;
  EndpointPolicies inbound_;
};

}  // namespace shoal::worker
