#include "containers/endpoints/fixed_addresses.h"

#include <utility>

namespace shoal::worker {

bool FixedAddresses::put(const containers::Container& record) {
  std::set<Ip> requested;
  for (const containers::Attachment& attachment : record.spec().networks()) {
    for (const std::string& text : attachment.spec().addresses()) {
      if (const auto ip = Ip::parse(text)) requested.insert(*ip);
    }
  }
  if (requested.empty()) return erase(record.id());
  return std::exchange(by_container_[record.id()], requested) != requested;
}

std::set<Ip> FixedAddresses::all() const {
  std::set<Ip> out;
  for (const auto& [id, addresses] : by_container_) out.insert(addresses.begin(), addresses.end());
  return out;
}

}  // namespace shoal::worker
