// PortIndex finds the binding that conflicts with a new one. It has an entry for each host port, so
// every operation costs O(log n) per port of the binding, however many bindings there are. Pure.
#pragma once

#include <map>
#include <string>
#include <tuple>

#include "worker/host/publish/publish.h"

namespace shoal::worker {

class PortIndex {
 public:
  struct Claim {
    PortBinding binding;
    const std::string* owner = nullptr;  // must outlive the claim

    friend bool operator==(const Claim&, const Claim&) = default;
  };

  // Claims may overlap, because a restart restores whatever was published before.
  void add(const Claim& claim);
  void remove(const Claim& claim);
  // Returns the claim on the lowest port that `binding` also needs, or null.
  const Claim* find_conflict(const PortBinding& binding) const;

 private:
  using Key = std::tuple<PortProtocol, Family, uint32_t>;
  static Key key(const PortBinding& binding, uint32_t port) {
    return {binding.protocol, binding.host_ip.family(), port};
  }

  std::multimap<Key, Claim> claims_;
};

}  // namespace shoal::worker
