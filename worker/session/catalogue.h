// Catalogue: what the assignments add up to. Every worker knows all networks and nodes, and its own
// endpoints as the managers see them, and answers from it while managers are away.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/result.h"
#include "worker/session/messages.h"

namespace shoal::worker {

// Never changed: what is told of a network anew takes its place.
using NetworkPtr = std::shared_ptr<const manager::Network>;

using ServicePtr = std::shared_ptr<const ServiceView>;

using IdentityPtr = std::shared_ptr<const EndpointIdentity>;

using FilePtr = std::shared_ptr<const manager::TaskFile>;

class Catalogue {
 public:
  // A complete message replaces everything; a change adds, replaces and removes by id.
  void apply(const Assignments& assignments);

  const std::map<NetworkId, NetworkPtr>& networks() const { return networks_; }
  bool has_encrypted_network() const { return !encrypted_networks_.empty(); }
  const std::map<EndpointId, manager::Endpoint>& endpoints() const { return endpoints_; }
  const std::map<NodeId, manager::Node>& nodes() const { return nodes_; }
  const std::map<TaskId, AssignedTask>& tasks() const { return tasks_; }
  const std::map<ServiceId, ServicePtr>& services() const { return services_; }
  // Secrets and configs that tasks of this node use. They are here and nowhere on a disk.
  const std::map<manager::TaskFileId, FilePtr>& files() const { return files_; }
  // What the managers are told when all that follows from services() is in place.
  uint64_t services_round() const { return services_round_; }

  // By id, name, or unique prefix of an id (in this order). kNotFound, or kInvalidArgument when
  // several ids begin so.
  Result<manager::Network> find_network(std::string_view reference) const;

  // What is there without the managers. Networks may be many; none is copied. Tasks and
  // their files are not among it: they go on as they are.
  struct Content {
    std::vector<NetworkPtr> networks;
    // Only those of tasks. Every other endpoint of this node is restored from its own record.
    std::vector<manager::Endpoint> endpoints;
    std::vector<manager::Node> nodes;
    std::vector<ServicePtr> services;
    // PolicyResolver::add_to() fills in these two.
    std::vector<IdentityPtr> identities{};
    std::vector<ServicePtr> departed_services{};
  };
  Content content() const;

 private:
  std::map<NetworkId, NetworkPtr> networks_;
  std::set<NetworkId> encrypted_networks_;
  std::map<EndpointId, manager::Endpoint> endpoints_;
  std::map<NodeId, manager::Node> nodes_;
  std::map<TaskId, AssignedTask> tasks_;
  std::map<ServiceId, ServicePtr> services_;
  std::map<manager::TaskFileId, FilePtr> files_;
  uint64_t services_round_ = 0;
};

}  // namespace shoal::worker
