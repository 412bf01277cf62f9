// AddressSet holds the addresses of one name in a NameTable.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "base/types/ip.h"

namespace shoal::worker::dns {

// A set of addresses that counts how many entries bring each; sorted, so that what is answered does
// not depend on the order in which events arrived.
class AddressSet {
 public:
  void add(const Ip& ip) {
    const auto at = place(ip);
    if (at != items_.end() && at->ip == ip) {
      ++at->count;
    } else {
      items_.insert(at, {ip, 1});
    }
  }
  void remove(const Ip& ip) {
    const auto at = place(ip);
    if (--at->count == 0) items_.erase(at);
  }
  bool empty() const { return items_.empty(); }
  // Up to `room` addresses, beginning at a random one.
  void append_to(std::vector<Ip>& out, size_t room, uint64_t random) const {
    const size_t count = std::min(items_.size(), room);
    size_t at = items_.empty() ? 0 : random % items_.size();
    for (size_t i = 0; i < count; ++i) {
      out.push_back(items_[at].ip);
      if (++at == items_.size()) at = 0;
    }
  }

 private:
  struct Item {
    Ip ip;
    uint32_t count;
  };
  std::vector<Item>::iterator place(const Ip& ip) {
    return std::lower_bound(items_.begin(), items_.end(), ip,
                            [](const Item& item, const Ip& wanted) { return item.ip < wanted; });
  }

  std::vector<Item> items_;
};

}  // namespace shoal::worker::dns
