#include "vxlan/crypt/relay_table.h"

#include <iterator>

namespace shoal::vxlan {

bool RelayTable::bind(const End& source, uint32_t session, const End& destination, Instant now) {
  const Key key(source.key, session);
  if (const auto found = routes_.find(key); found != routes_.end()) {
    const Route& route = found->second;
    if (route.destination.key != destination.key) return false;
    if (route.from != source.address || route.destination.address != destination.address) {
      erase(found);
    }
  }
  if (!routes_.contains(key)) {
    size_t& count = counts_[source.key];
    if (count == kMaxRoutesOfMember) return false;
    ++count;
    routes_[key] = {source.address, destination};
    changes_.push_back({source.address, session, destination.address});
  }
  expiry_.set(key, now + kLifetime);
  return true;
}

void RelayTable::move(const PublicKey& destination, const std::optional<HostPort>& address) {
  for (auto it = routes_.begin(); it != routes_.end();) {
    Route& route = it->second;
    if (route.destination.key != destination) {
      ++it;
    } else if (!address) {
      it = erase(it);
    } else {
      route.destination.address = *address;
      changes_.push_back({route.from, it->first.second, address});
      ++it;
    }
  }
}

void RelayTable::remove_member(const PublicKey& key) {
  for (auto it = routes_.begin(); it != routes_.end();) {
    it = it->first.first == key || it->second.destination.key == key ? erase(it) : std::next(it);
  }
  counts_.erase(key);
}

void RelayTable::clear() {
  while (!routes_.empty()) erase(routes_.begin());
}

void RelayTable::tick(Instant now) {
  for (const Key& key : expiry_.take_due(now)) erase(routes_.find(key));
}

RelayTable::Routes::iterator RelayTable::erase(Routes::iterator route) {
  changes_.push_back({route->second.from, route->first.second, std::nullopt});
  --counts_.at(route->first.first);
  expiry_.erase(route->first);
  return routes_.erase(route);
}

}  // namespace shoal::vxlan
