#include "worker/policy/identity_index.h"

#include "base/types/strings.h"
#include "model/rules/rules.h"

namespace shoal::worker {

bool IdentityIndex::put(const EndpointIdentity& identity) {
  if (const auto known = all_.find(identity.id); known != all_.end()) {
    if (*known->second == identity) return false;
    forget(unlink(identity.id));
  }
  const auto shared = std::make_shared<const EndpointIdentity>(identity);
  all_[identity.id] = shared;
  (identity.ingress ? ingress_ : by_service_[identity.service])[identity.id] = shared;
  if (!identity.ingress && identity.service.empty()) {
    by_name_.emplace(to_lowercase(identity.name), shared);
  }
  const auto peer = std::make_shared<NamedPeer>();
  peer->identity = shared;
  peers_[identity.id] = peer;
  by_mac_[identity.mac] = peer;
  for (const Ip& address : identity.addresses) by_address_[address] = peer;
  return true;
}

void IdentityIndex::remove(const EndpointId& id, const ServiceView* service) {
  if (!all_.contains(id)) return;
  const PeerPtr peer = unlink(id);
  peer->removed = true;
  if (service != nullptr) {
    peer->service_name = service->name;
    peer->stack = service->stack;
  }
  removed_.push_back(peer);
  if (removed_.size() <= kMaxRemoved) return;
  forget(removed_.front());
  removed_.pop_front();
}

// Takes a current identity out of everything that rules match.
IdentityIndex::PeerPtr IdentityIndex::unlink(const EndpointId& id) {
  PeerPtr peer = peers_.extract(id).mapped();
  const EndpointIdentity& identity = *peer->identity;
  ingress_.erase(identity.id);
  if (const auto group = by_service_.find(identity.service); group != by_service_.end()) {
    group->second.erase(identity.id);
    if (group->second.empty()) by_service_.erase(group);
  }
  const auto [first, last] = by_name_.equal_range(to_lowercase(identity.name));
  for (auto named = first; named != last; ++named) {
    if (named->second != peer->identity) continue;
    by_name_.erase(named);
    break;
  }
  all_.erase(identity.id);
  return peer;
}

// A newer endpoint may have taken the MAC or an address.
void IdentityIndex::forget(const PeerPtr& peer) {
  const auto erase = [&peer](auto& index, const auto& key) {
    const auto found = index.find(key);
    if (found != index.end() && found->second == peer) index.erase(found);
  };
  erase(by_mac_, peer->identity->mac);
  for (const Ip& address : peer->identity->addresses) erase(by_address_, address);
}

const IdentityIndex::Identities& IdentityIndex::of_service(const ServiceId& service) const {
  static const Identities kNone;
  const auto found = by_service_.find(service);
  return found == by_service_.end() ? kNone : found->second;
}

std::vector<IdentityPtr> IdentityIndex::containers_named(const std::string& name) const {
  std::vector<IdentityPtr> out;
  const auto [first, last] = by_name_.equal_range(to_lowercase(name));
  for (auto named = first; named != last; ++named) out.push_back(named->second);
  return out;
}

const NamedPeer* IdentityIndex::find(const Mac& mac) const {
  const auto found = by_mac_.find(mac);
  return found == by_mac_.end() ? nullptr : found->second.get();
}

const NamedPeer* IdentityIndex::find(const Ip& address) const {
  const auto found = by_address_.find(address);
  return found == by_address_.end() ? nullptr : found->second.get();
}

}  // namespace shoal::worker
