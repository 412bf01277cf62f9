// VipLists holds the backends of every VIP on this host, once for all network namespaces. It turns
// a batch of VipChanges into one edit for each VIP, in time proportional to the changes. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "worker/service/balance/service_map.h"

namespace shoal::worker {

class VipList {
 public:
  // A backend has as many slots as its weight says.
  const std::vector<Ip>& slots() const { return slots_; }
  bool client_affinity() const { return client_affinity_; }
  // Returns the one backend of a client (vxlan/filter/client_lots.h). The list must not be empty.
  Ip backend_of(uint64_t client) const;
  // Returns the same, but reads only `arrived`. `before` was the client's backend before they got
  // their slots, and must not have lost a slot since.
  Ip backend_of(uint64_t client, const Ip& before, const std::set<Ip>& arrived) const;

 private:
  friend class VipLists;

  std::vector<Ip> slots_;
  std::map<Ip, uint32_t> shares_;  // The number of slots of each backend.
  bool client_affinity_ = false;
};

// The net effect of a batch on one VIP.
struct VipEdit {
  NetworkId network;
  Ip vip;
  std::optional<size_t> size_before;  // It is unset for a new VIP.
  const VipList* list = nullptr;      // It is null for a removed VIP, and valid until apply().
  bool affinity_before = false;
  std::vector<std::pair<size_t, Ip>> slots;  // These slots are new, or have another backend.
  std::set<Ip> arrived;                      // These backends have more slots than before.
  std::set<Ip> reduced;                      // These have fewer.
  std::vector<Ip> left;                      // These have none any more.
  std::set<Ip> missing;                      // See VipChange.
};

class VipLists {
 public:
  std::vector<VipEdit> apply(std::span<const VipChange> changes);
  const std::map<Ip, VipList>& on_network(const NetworkId& network) const;

 private:
  struct Pending;

  static void edit(VipList& list, const VipChange& change, Pending& pending);
  static void finish(VipList& list, Pending& pending);

  std::map<NetworkId, std::map<Ip, VipList>> networks_;
};

}  // namespace shoal::worker
