// PortBackends holds the elements of the `size` and `lot` maps (vxlan/filter/ingress_table.h) for
// one published port in one address family, and computes how they change.
//
// A change of backends visits only the changed ones. With client affinity it also visits each hash
// bucket once. A port that can have only a part of its service's backends is computed in full.
// Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/types/list_changes.h"
#include "vxlan/filter/element_batch.h"
#include "vxlan/filter/ingress_table.h"
#include "worker/service/balance/slot_list.h"

namespace shoal::worker {

// Appends the removals and additions that turn one set of elements into another.
void add_element_changes(std::vector<vxlan::MapElement> before,
                         std::vector<vxlan::MapElement> after,
                         std::vector<vxlan::ElementChange>& out);

class PortBackends {
 public:
  struct Spec {
    Family family = Family::kV4;
    uint8_t protocol = 0;
    uint16_t port = 0;
    uint16_t target = 0;
    size_t siblings = 1;  // The number of the service's ports.
    bool by_client = false;
    bool open = false;            // A closed port has no elements.
    std::optional<Ip> address{};  // as in IngressLead

    friend bool operator==(const Spec&, const Spec&) = default;
  };

  // `backends` has both families, and `changes` is its difference from the previous call's.
  void update(const Spec& spec, const SharedList<Ip>& backends, const ListChanges<Ip>& changes,
              std::vector<vxlan::ElementChange>& out);
  std::vector<vxlan::MapElement> elements() const;

 private:
  size_t max_slots() const;
  std::vector<Ip> usable(const SharedList<Ip>& backends) const;
  void rebuild(const SharedList<Ip>& backends);
  void apply(const SlotEdit& edit, std::vector<vxlan::ElementChange>& out);

  Spec spec_;
  vxlan::IngressLead lead_;  // as the kernel has it
  SlotList slots_;           // It is unused with client affinity.
  bool has_all_ = false;     // `slots_` has every backend of the family.
};

}  // namespace shoal::worker
