// Reads the daemon's policies for the flow records and for `shoal why`.
//
// Thread rule: only the strand calls these.
#pragma once

#include <map>
#include <vector>

#include "diagnose/observe/agent.h"
#include "diagnose/verdict/flows/flow_book.h"
#include "worker/host/local/edge_flows.h"
#include "worker/policy/policy_resolver.h"

namespace shoal::diagnose {

// Reports whether a service, or an endpoint on this host, has a policy.
bool uses_policy(const RunningParts& parts);
// These return null if there is no policy.
worker::WorkloadPolicyPtr policy_of(const RunningParts& parts, const manager::ServiceId& service);
worker::WorkloadPolicyPtr policy_of(const RunningParts& parts, const manager::Endpoint& endpoint);
worker::WorkloadPolicyPtr policy_of(const RunningParts& parts, const worker::EdgeOwner& owner);

// The rule `internet` excludes these.
std::vector<Ip> node_addresses(const RunningParts& parts);

flows::End end_of(const worker::WorkloadPolicy& policy);
flows::End end_of(const worker::NamedPeer& peer);
flows::End end_of(const Ip& address, const std::vector<Ip>& node_addresses);

// Everything that this host records at one moment.
struct RecordedWorkloads {
  struct Port {
    worker::WorkloadPolicyPtr policy;
    worker::Attachment attachment;
    bool ingress = false;
  };

  std::map<flows::End, flows::Subject> subjects;
  std::map<NetworkId, std::map<std::string, Port>> overlays;  // by the name of the bridge port
  worker::EdgeOwners edge;
  // The subjects of `edge`, by service and endpoint.
  std::map<std::pair<manager::ServiceId, EndpointId>, flows::End> edge_subjects;
  std::vector<Ip> nodes;
};
RecordedWorkloads recorded_workloads(const RunningParts& parts);

}  // namespace shoal::diagnose
