// Catalogue: what the assignments add up to. Every worker knows all networks and nodes, and its own
// endpoints as the managers see them, and answers from it while managers are away.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/types/result.h"
#include "worker/session/messages.h"
#include "worker/session/withdrawn_backends.h"

namespace shoal::worker {

// Never changed: what is told of a network anew takes its place.
using NetworkPtr = std::shared_ptr<const manager::Network>;

// The catalogue edits a view's backends in place, on its owner's thread. Any other change of the
// service replaces the object.
using ServicePtr = std::shared_ptr<const ServiceView>;

using IdentityPtr = std::shared_ptr<const EndpointIdentity>;

using FilePtr = std::shared_ptr<const manager::TaskFile>;

// One backend was added, removed or changed. At least one of the two values is set.
struct BackendChange {
  ServiceId service;
  std::optional<ServiceView::Backend> before;
  std::optional<ServiceView::Backend> after;

  const ServiceView::Backend& either() const { return after ? *after : *before; }
  friend bool operator==(const BackendChange&, const BackendChange&) = default;
};

// What an update really changed. It is the same whether the leader sent edits or whole views.
struct ServiceDelta {
  // These were added or removed, or changed in something other than their backends.
  std::set<ServiceId> services;
  // In order. It includes the backends of the services that were added or removed.
  std::vector<BackendChange> backends;
};

class Catalogue {
 public:
  using BackendKeys = std::set<std::pair<ServiceId, TaskId>>;

  static constexpr size_t kMaxFormerBackends = 32;

  // `self` is this node.
  explicit Catalogue(const NodeId& self = {}) : self_(self) {}
  // A copy would share the views that the original edits.
  Catalogue(Catalogue&&) = default;
  Catalogue& operator=(Catalogue&&) = default;

  // A complete message replaces everything; a change adds, replaces and removes by id.
  ServiceDelta apply(const Assignments& assignments);
  // See WithdrawnBackends::set(). Any change of a backend is added to `delta`.
  void set_withdrawal(const WithdrawalKey& key, const std::optional<Withdrawal>& withdrawal,
                      ServiceDelta& delta);
  const WithdrawnBackends& withdrawn() const { return withdrawn_; }
  // Returns true if the backend is another node's, and that node has confirmed its end.
  bool has_ended(const ServiceView::Backend& backend) const;
  // These were the last backends with addresses to leave this node, the oldest first. A node
  // without a session may still use them.
  const std::vector<TaskId>& former_backends() const { return former_backends_; }
  void add_former_backend(const TaskId& task);

  const std::map<NetworkId, NetworkPtr>& networks() const { return networks_; }
  bool has_encrypted_network() const { return !encrypted_networks_.empty(); }
  bool has_clear_overlay() const { return !clear_overlays_.empty(); }
  // Returns null if there is none.
  NetworkPtr ingress_network() const;
  const std::map<EndpointId, manager::Endpoint>& endpoints() const { return endpoints_; }
  const std::map<NodeId, manager::Node>& nodes() const { return nodes_; }
  const std::map<TaskId, AssignedTask>& tasks() const { return tasks_; }
  const std::map<ServiceId, ServicePtr>& services() const { return services_; }
  // These return null for an unknown object.
  const ServiceView* service(const ServiceId& id) const;
  const ServiceView::Backend* backend(const ServiceId& service, const TaskId& task) const;
  // Indexes of services().
  const BackendKeys& backends_on(const NodeId& node) const;
  // Returns the nodes that have backends with an address there, with their numbers.
  const std::map<NodeId, size_t>& backend_nodes_on(const NetworkId& network) const;
  size_t backend_count() const { return backend_count_; }
  const std::set<ServiceId>& services_on(const NetworkId& network) const;
  const std::set<ServiceId>& floating_services() const { return floating_services_; }
  // Secrets and configs that tasks of this node use. They are here and nowhere on a disk.
  const std::map<manager::TaskFileId, FilePtr>& files() const { return files_; }
  // What the managers are told when all that follows from services() is in place.
  uint64_t services_round() const { return services_round_; }

  // By id, name, or unique prefix of an id (in this order). kNotFound, or kInvalidArgument when
  // several ids begin so.
  Result<manager::Network> find_network(std::string_view reference) const;

  // What is there without the managers. Networks may be many; none is copied. Tasks and
  // their files are not among it: they go on as they are. Another thread may read it.
  struct Content {
    std::vector<NetworkPtr> networks;
    // Only those of tasks. Every other endpoint of this node is restored from its own record.
    std::vector<manager::Endpoint> endpoints;
    std::vector<manager::Node> nodes;
    std::vector<ServicePtr> services;  // They omit the backends that have ended.
    std::vector<TaskId> former_backends{};
    // PolicyResolver::add_to() fills in these two.
    std::vector<IdentityPtr> identities{};
    std::vector<ServicePtr> departed_services{};
  };
  Content content() const;

 private:
  // Adds the stored network to the indexes, or removes it from them. Ignores an unknown ID.
  void index_network(const NetworkId& id, bool present);
  void put_service(const ServiceView& view, ServiceDelta& delta);
  void remove_service(const ServiceId& id, ServiceDelta& delta);
  void index_service(const ServiceView& view, bool present);
  void index_backend(const ServiceId& service, const ServiceView::Backend& backend, bool present);
  // `backend` may be null.
  void set_backend(ServiceView& view, const TaskId& task, const ServiceView::Backend* backend,
                   ServiceDelta& delta);
  void set_backends(ServiceView& view, const ServiceView::Backends& backends, ServiceDelta& delta);

  NodeId self_;
  std::map<NetworkId, NetworkPtr> networks_;
  std::set<NetworkId> ingress_networks_;
  std::set<NetworkId> encrypted_networks_;
  std::set<NetworkId> clear_overlays_;
  std::map<std::string, std::set<NetworkId>> networks_by_name_;
  std::map<EndpointId, manager::Endpoint> endpoints_;
  std::map<NodeId, manager::Node> nodes_;
  std::map<TaskId, AssignedTask> tasks_;
  std::map<ServiceId, ServicePtr> services_;
  std::map<NodeId, BackendKeys> backends_by_node_;
  std::map<NetworkId, std::map<NodeId, size_t>> backend_nodes_;
  size_t backend_count_ = 0;
  std::vector<TaskId> former_backends_;
  WithdrawnBackends withdrawn_;
  std::map<NetworkId, std::set<ServiceId>> services_by_network_;
  std::set<ServiceId> floating_services_;
  std::map<manager::TaskFileId, FilePtr> files_;
  uint64_t services_round_ = 0;
};

}  // namespace shoal::worker
