// EndpointTable holds the endpoints of this host in memory, indexed by ID, name, owner, network
// and namespace. It is pure and belongs to one thread.
#pragma once

#include <array>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/types/result.h"
#include "worker/sandbox/state/attachments.h"

namespace shoal::worker {

// Identifies a driver. A namespace searches the DNS records of its networks in this order.
enum class Scope : uint8_t { kOverlay, kLocal };
inline constexpr size_t kScopes = 2;

// The name of a namespace, the same for every reference that was completed for it.
std::string space_key(const NamespaceRef& space);

struct SandboxEndpoint {
  Attachment record;
  Scope scope = Scope::kLocal;
  Instant allocated_at;
  bool plumbed = false;  // part of the desired kernel state
  bool leaving = false;  // its removal is queued or running
  // A later lease has one of its addresses. It has no names and, unless it is pinned, no interface.
  bool suspended = false;

  bool attached() const { return record.phase == Attachment::Phase::kAttached; }
};

class EndpointTable {
 public:
  using Endpoints = std::map<EndpointId, SandboxEndpoint>;
  using List = std::vector<const SandboxEndpoint*>;
  using ById = std::map<EndpointId, const SandboxEndpoint*>;

  // The ID must not be in the table. The name, the owner, the network, the namespace and `plumbed`
  // are indexed, so only the methods below may change them.
  SandboxEndpoint& insert(Scope scope, Attachment record);
  void erase(const EndpointId& id);
  void rename(SandboxEndpoint& endpoint, const std::string& name);
  void set_plumbed(SandboxEndpoint& endpoint, bool plumbed);
  void move(SandboxEndpoint& endpoint, const NamespaceRef& space);
  // Reports another change that concerns the kernel: of the phase, the interface or the resolver.
  void touch(const SandboxEndpoint& endpoint);
  // Returns the overlay endpoints that were inserted, changed or erased since the last call.
  std::set<EndpointId> take_changed_overlays() { return std::exchange(changed_overlays_, {}); }
  // Returns a number that changes whenever an endpoint on that network does.
  uint64_t revision(const NetworkId& network) const;

  SandboxEndpoint* find(const EndpointId& id);
  const SandboxEndpoint* find(const EndpointId& id) const;
  const SandboxEndpoint* find(const EndpointOwner& owner) const;
  // The endpoints that have an owner. An empty field of the filter matches every value.
  List owned(const EndpointOwner& filter) const;
  const Endpoints& all(Scope scope) const { return endpoints_.at(static_cast<size_t>(scope)); }
  // The records of the endpoints whose attach has succeeded.
  std::vector<Attachment> attached(Scope scope) const;
  std::vector<manager::Endpoint> attached_endpoints(Scope scope) const;
  List named(const std::string& name) const;
  // The endpoints of a network in any phase, by ID.
  const ById& on_network(const NetworkId& network) const;
  // The networks that have such endpoints.
  std::vector<NetworkId> networks() const;
  // The plumbed endpoints of a namespace, oldest first.
  List in_namespace(const std::string& key, std::optional<Scope> scope = {}) const;
  // Describes the other plumbed endpoints of its namespace on its network.
  Siblings siblings_of(const SandboxEndpoint& endpoint) const;

  // Finds an attached endpoint by ID, name or ID prefix, in this order. An empty `scope` or
  // `network` matches all. Fails with kNotFound, or kInvalidArgument if several match.
  // `network_name` is only for the error message.
  Result<const SandboxEndpoint*> lookup(std::optional<Scope> scope, const NetworkId& network,
                                        const std::string& network_name,
                                        const std::string& reference) const;
  // Returns whether lookup() took the name of a recently erased endpoint for the beginning of the
  // ID of `found`, which belongs to a task or to the routing mesh.
  bool matches_by_chance(const SandboxEndpoint& found, const std::string& reference) const;

 private:
  struct OnNetwork {
    ById endpoints;
    uint64_t revision = 0;
  };

  void unindex_name(const SandboxEndpoint& endpoint);

  std::array<Endpoints, kScopes> endpoints_;
  std::multimap<std::string, const SandboxEndpoint*> by_name_;
  std::multimap<EndpointOwner, const SandboxEndpoint*> by_owner_;
  std::map<std::string, List> by_namespace_;
  std::map<NetworkId, OnNetwork> by_network_;
  uint64_t last_revision_ = 0;
  std::set<EndpointId> changed_overlays_;
  std::deque<std::string> erased_names_;  // Only short ones are kept, the oldest first.
};

}  // namespace shoal::worker
