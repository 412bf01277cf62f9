#include "worker/service/ingress/port_backends.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "vxlan/filter/client_lots.h"

namespace shoal::worker {
namespace {

std::vector<Ip> in_family(const std::vector<const Ip*>& ips, Family family) {
  std::vector<Ip> out;
  for (const Ip* const ip : ips) {
    if (ip->family() == family) out.push_back(*ip);
  }
  return out;
}

}  // namespace

void add_element_changes(std::vector<vxlan::MapElement> before,
                         std::vector<vxlan::MapElement> after,
                         std::vector<vxlan::ElementChange>& out) {
  std::sort(before.begin(), before.end());
  std::sort(after.begin(), after.end());
  std::vector<vxlan::MapElement> difference;
  std::set_difference(before.begin(), before.end(), after.begin(), after.end(),
                      std::back_inserter(difference));
  for (vxlan::MapElement& each : difference) out.push_back({false, std::move(each)});
  difference.clear();
  std::set_difference(after.begin(), after.end(), before.begin(), before.end(),
                      std::back_inserter(difference));
  for (vxlan::MapElement& each : difference) out.push_back({true, std::move(each)});
}

std::vector<vxlan::MapElement> PortBackends::elements() const { return vxlan::elements_of(lead_); }

size_t PortBackends::max_slots() const {
  // This bounds the elements of a service in one family to about 20 MB of memory on each node.
  constexpr size_t kMaxServiceLots = 131'072;
  return std::clamp<size_t>(kMaxServiceLots / spec_.siblings, 2, vxlan::kMostLots);
}

std::vector<Ip> PortBackends::usable(const SharedList<Ip>& backends) const {
  std::vector<Ip> out;
  std::ranges::copy_if(backends, std::back_inserter(out),
                       [this](const Ip& ip) { return spec_.open && ip.family() == spec_.family; });
  return out;
}

void PortBackends::rebuild(const SharedList<Ip>& backends) {
  std::vector<Ip> wanted = usable(backends);
  lead_ = {spec_.protocol, spec_.port, spec_.target, {}, spec_.by_client, spec_.address};
  const size_t limit = max_slots();
  has_all_ = !spec_.by_client && wanted.size() <= limit;
  if (spec_.by_client) {
    slots_ = {};
    lead_.lots = vxlan::spread_clients(wanted);
    return;
  }
  if (!has_all_) {
    // Each port of the service gets a different part.
    const auto first = static_cast<std::ptrdiff_t>(spec_.port * limit % wanted.size());
    std::ranges::rotate(wanted, wanted.begin() + first);
    wanted.resize(limit);
  }
  slots_.assign(std::move(wanted));
  lead_.lots = slots_.slots();
}

void PortBackends::apply(const SlotEdit& edit, std::vector<vxlan::ElementChange>& out) {
  const auto touched_elements = [&](size_t tail) {
    std::vector<vxlan::MapElement> elements;
    if (!lead_.lots.empty()) elements.push_back(vxlan::size_element(lead_));
    for (const auto& [index, backend] : edit.slots) {
      if (index < lead_.lots.size()) elements.push_back(vxlan::lot_element(lead_, index));
    }
    for (size_t i = tail; i < lead_.lots.size(); ++i) {
      elements.push_back(vxlan::lot_element(lead_, i));
    }
    return elements;
  };
  std::vector<vxlan::MapElement> before = touched_elements(edit.size);
  edit.apply_to(lead_.lots);
  add_element_changes(std::move(before), touched_elements(edit.size), out);
}

void PortBackends::update(const Spec& spec, const SharedList<Ip>& backends,
                          const ListChanges<Ip>& changes, std::vector<vxlan::ElementChange>& out) {
  if (std::exchange(spec_, spec) == spec) {
    std::vector<Ip> added = in_family(changes.added, spec.family);
    std::vector<Ip> removed = in_family(changes.removed, spec.family);
    if (!spec.open || (added.empty() && removed.empty())) return;
    if (has_all_ && lead_.lots.size() + added.size() - removed.size() <= max_slots()) {
      return apply(slots_.edit(std::move(added), std::move(removed)), out);
    }
    const std::vector<Ip> wanted = usable(backends);
    if (spec.by_client && vxlan::client_lot_count(wanted.size()) == lead_.lots.size()) {
      std::set<Ip> changed(added.begin(), added.end());
      changed.insert(removed.begin(), removed.end());
      const auto size = static_cast<uint32_t>(lead_.lots.size());
      return apply({size, vxlan::moved_lots(lead_.lots, wanted, changed)}, out);
    }
  }
  std::vector<vxlan::MapElement> before = elements();
  rebuild(backends);
  add_element_changes(std::move(before), elements(), out);
}

}  // namespace shoal::worker
