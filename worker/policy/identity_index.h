// IdentityIndex holds the identities that the leader has sent for one network.
//
// Rules match only current identities. Lookups by MAC or address also find the endpoints that were
// removed most recently, because a flow record outlives the client that caused it. Pure.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "worker/session/catalogue.h"

namespace shoal::worker {

struct NamedPeer {
  IdentityPtr identity;
  std::string service_name;  // empty for a standalone endpoint
  std::string stack;
  bool removed = false;
};

class IdentityIndex {
 public:
  using Identities = std::map<EndpointId, IdentityPtr>;

  // This covers several rolling updates of a large network, in about a megabyte.
  static constexpr size_t kMaxRemoved = 2048;

  // Returns whether the identity is new or has changed.
  bool put(const EndpointIdentity& identity);
  // `service` names the endpoint from now on. It may be null.
  void remove(const EndpointId& id, const ServiceView* service);

  const Identities& all() const { return all_; }
  // An empty `service` selects the standalone endpoints, except those of the routing mesh.
  const Identities& of_service(const ServiceId& service) const;
  const Identities& ingress_endpoints() const { return ingress_; }
  // Returns the standalone endpoints with that name, whatever the case of its letters.
  std::vector<IdentityPtr> containers_named(const std::string& name) const;

  // These return null for an unknown peer. Only a removed peer has its service's names.
  const NamedPeer* find(const Mac& mac) const;
  const NamedPeer* find(const Ip& address) const;

 private:
  using PeerPtr = std::shared_ptr<NamedPeer>;

  PeerPtr unlink(const EndpointId& id);
  void forget(const PeerPtr& peer);

  Identities all_;
  std::map<ServiceId, Identities> by_service_;
  Identities ingress_;
  std::multimap<std::string, IdentityPtr> by_name_;  // in lower case
  std::map<EndpointId, PeerPtr> peers_;              // the current ones
  std::map<Mac, PeerPtr> by_mac_;
  std::map<Ip, PeerPtr> by_address_;
  std::deque<PeerPtr> removed_;  // oldest first
};

}  // namespace shoal::worker
