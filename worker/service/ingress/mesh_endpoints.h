// MeshEndpoints turns the endpoints of the ingress network into the lists of an IngressState. A
// change of another node's endpoint visits only that endpoint. A change on this node visits this
// node's endpoints. Pure.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "worker/sandbox/state/attachments.h"
#include "worker/service/ingress/ingress_state.h"
#include "worker/session/catalogue.h"

namespace shoal::worker {

class MeshEndpoints {
 public:
  explicit MeshEndpoints(const NetworkId& network) : network_(network) {}

  // `attachments` are this node's on the network. The one named `gate` is its ingress endpoint.
  void set_local(std::span<const Attachment* const> attachments, const std::string& gate,
                 const Catalogue& catalogue);
  // `remotes` may be on any network. Returns the nodes whose ingress endpoints changed, each with
  // whether it now has one without an IPv6 address.
  std::map<NodeId, bool> set_remote(const SharedList<RemoteEndpoint>& remotes);

  const NetworkId& network() const { return network_; }
  const Neighbours& neighbours() const { return neighbours_; }
  const SharedList<vxlan::IngressGate>& gates() const { return gates_; }
  const SharedList<IngressTask>& tasks() const { return tasks_; }
  std::optional<Mac> own_mac() const { return own_ ? std::optional(own_->mac) : std::nullopt; }

 private:
  using Claim = std::pair<Ip, Mac>;

  void count(const Claim& claim, bool present);
  void count(const RemoteEndpoint& remote, bool present, std::map<NodeId, bool>& nodes);

  NetworkId network_;
  SharedList<RemoteEndpoint> remotes_;
  std::multiset<Claim> claims_;  // Two endpoints may claim one address for a moment.
  std::vector<Claim> local_claims_;
  std::multiset<NodeId> ipv4_gates_;
  std::optional<vxlan::IngressGate> own_;
  Neighbours neighbours_;
  SharedList<vxlan::IngressGate> gates_;
  SharedList<IngressTask> tasks_;
};

}  // namespace shoal::worker
