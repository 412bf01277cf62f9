#include "worker/overlay/address_claims.h"

#include <algorithm>
#include <tuple>

namespace shoal::worker {
namespace {

template <typename Index, typename Key>
void unindex(Index& index, const Key& key, const Claimant& claimant) {
  auto entry = index.equal_range(key).first;
  while (entry->second != &claimant) ++entry;
  index.erase(entry);
}

}  // namespace

void AddressClaims::add(Claimant& claimant) {
  for (const Ip& ip : claimant.record.ips) by_ip_.emplace(ip, &claimant);
  by_mac_.emplace(claimant.record.mac, &claimant);
}

void AddressClaims::remove(const Claimant& claimant) {
  for (const Ip& ip : claimant.record.ips) unindex(by_ip_, ip, claimant);
  unindex(by_mac_, claimant.record.mac, claimant);
}

std::vector<Claimant*> AddressClaims::rivals_of(const Claimant& claimant) const {
  std::vector<Claimant*> rivals;
  const auto collect = [&](auto range) {
    for (auto entry = range.first; entry != range.second; ++entry) {
      if (entry->second->key != claimant.key) rivals.push_back(entry->second);
    }
  };
  for (const Ip& ip : claimant.record.ips) {
    if (!ip.is_link_local()) collect(by_ip_.equal_range(ip));  // Nobody leases those.
  }
  collect(by_mac_.equal_range(claimant.record.mac));
  return rivals;
}

// The key decides between two leases of 0.5.0, so that all hosts still agree.
bool AddressClaims::must_lose(const Claimant& claimant) const {
  return std::ranges::any_of(rivals_of(claimant), [&](const Claimant* rival) {
    if (rival->pinned && !claimant.owner.empty()) return true;
    return std::tie(rival->record.rank, rival->key) > std::tie(claimant.record.rank, claimant.key);
  });
}

}  // namespace shoal::worker
