#include "worker/service/balance/service_map.h"

#include <algorithm>

#include "model/container/project.h"

namespace shoal::worker {
namespace {

constexpr char kTasks[] = "tasks.";

using SelectedList = std::vector<BackendSelection::Selected>;

// The second entry of a service, beside the one under its id.
std::string tasks_key(const ServiceId& service) { return service.str() + "/tasks"; }

std::vector<std::string> with_tasks(const std::vector<std::string>& names) {
  std::vector<std::string> out;
  for (const std::string& name : names) out.push_back(kTasks + name);
  return out;
}

std::vector<Ip> weighted_addresses(const SelectedList& backends, Family family) {
  std::vector<Ip> out;
  for (const BackendSelection::Selected& backend : backends) {
    for (const Ip& ip : backend.addresses) {
      if (ip.family() == family) out.insert(out.end(), backend.weight, ip);
    }
  }
  return out;
}

std::map<Ip, uint32_t> counted_addresses(const SelectedList& backends) {
  std::map<Ip, uint32_t> out;
  for (const BackendSelection::Selected& backend : backends) {
    for (const Ip& ip : backend.addresses) ++out[ip];
  }
  return out;
}

}  // namespace

void ServiceMap::follow(const ServiceDelta& delta) {
  // A VIP may pass from one service to another, so all removals come first.
  for (const ServiceId& id : delta.services) drop_obsolete(id);
  for (const BackendChange& change : delta.backends) revisit(change.service, change.either().task);
  for (const ServiceId& id : delta.services) {
    const ServiceView* const view = catalogue_.service(id);
    if (view == nullptr) continue;
    for (const ServiceView::Network& network : view->networks) {
      if (joined_.contains(network.id)) rebuild(*view, network);
    }
  }
  settle();
}

void ServiceMap::set_missing(const NodeId& node, bool missing) {
  if (!(missing ? missing_.insert(node).second : missing_.erase(node) != 0)) return;
  revisit(node);
  settle();
}

void ServiceMap::set_reach(PeerReach reach) {
  const ReachChange change(reach_, reach);
  reach_ = std::move(reach);
  for (const NodeId& node : change.nodes()) revisit(node);
  for (const NetworkId& network : change.networks()) {
    if (!joined_.contains(network)) continue;
    for (const ServiceId& id : catalogue_.services_on(network)) {
      for (const auto& backend : catalogue_.service(id)->backends) revisit(id, backend.task);
    }
  }
  settle();
}

void ServiceMap::join(const NetworkId& network, const std::string& name) {
  const auto [joined, is_new] = joined_.try_emplace(network, name);
  if (is_new) {
    for (const ServiceId& id : catalogue_.services_on(network)) {
      const ServiceView& view = *catalogue_.service(id);
      rebuild(view, *std::ranges::find(view.networks, network, &ServiceView::Network::id));
    }
    return;
  }
  if (std::exchange(joined->second, name) == name) return;
  for (auto at = services_.lower_bound({network, {}});
       at != services_.end() && at->first.first == network; ++at) {
    for (Record* record : {&at->second.own, &at->second.tasks}) {
      record->entry.network_name = name;
      send_record(*record);
    }
  }
}

void ServiceMap::leave(const NetworkId& network) {
  joined_.erase(network);
  for (auto at = services_.lower_bound({network, {}});
       at != services_.end() && at->first.first == network; at = services_.erase(at)) {
    drop(network, at->second);
  }
}

bool ServiceMap::has_vips(const NetworkId& network) const { return vips_.contains(network); }

void ServiceMap::drop_obsolete(const ServiceId& service) {
  const ServiceView* const view = catalogue_.service(service);
  for (const auto& [network, name] : joined_) {
    const auto known = services_.find({network, service});
    if (known == services_.end()) continue;
    if (!catalogue_.services_on(network).contains(service)) {
      drop(network, known->second);
      services_.erase(known);
      continue;
    }
    const auto& vips = std::ranges::find(view->networks, network, &ServiceView::Network::id)->vips;
    std::erase_if(known->second.vips, [&](const auto& item) {
      const bool stays = std::ranges::count(vips, item.first) != 0;
      if (!stays) drop_vip(known->first.first, item.first, item.second);
      return !stays;
    });
  }
}

void ServiceMap::drop(const NetworkId& network, const OnNetwork& on) {
  for (const Record* record : {&on.own, &on.tasks}) {
    changes_.names.emplace_back(dns::RemovedName{network, record->entry.key});
  }
  for (const auto& [address, vip] : on.vips) drop_vip(network, address, vip);
}

void ServiceMap::drop_vip(const NetworkId& network, const Ip& address, const Vip& vip) {
  changes_.vips.push_back({SlotList(vip.list).assign({}), network, address, true});
  if (--vips_[network] == 0) vips_.erase(network);
}

void ServiceMap::rebuild(const ServiceView& view, const ServiceView::Network& network) {
  OnNetwork& on = services_[{network.id, view.id}];
  on.by_dns = network.vips.empty();
  on.prefers_local = view.prefers_local;
  const bool other_affinity =
      std::exchange(on.client_affinity, view.client_affinity) != view.client_affinity;
  for (const ServiceView::Backend& backend : view.backends) revisit(view, network.id, on, backend);
  const std::vector<Ip> missing = on.usable.take().missing;
  (void)on.listed.take();

  // Among the aliases, or an address of a task would be called so too.
  Record tasks{{.network = network.id,
                .network_name = joined_.at(network.id),
                .key = tasks_key(view.id),
                .aliases = with_tasks(network.aliases),
                .project = tagged_project(network.aliases),
                .service = view.name},
               counted_addresses(on.listed.selected())};
  tasks.entry.aliases.push_back(kTasks + view.name);
  Record own{tasks.entry, {}};
  own.entry.key = view.id.str();
  own.entry.aliases = network.aliases;
  if (on.by_dns) {
    own.entry.aliases.push_back(view.name);
    own.addresses = counted_addresses(on.usable.selected());
  } else {
    own.entry.name = view.name;
    for (const Ip& vip : network.vips) ++own.addresses[vip];
  }
  replace_record(on.own, std::move(own));
  replace_record(on.tasks, std::move(tasks));

  for (const Ip& address : network.vips) {
    const auto [vip, is_new] = on.vips.try_emplace(address);
    if (is_new) ++vips_[network.id];
    const size_t size = vip->second.list.slots().size();
    SlotEdit edit = edit_slots(on, address.family(), vip->second, nullptr);
    if (is_new || other_affinity || edit.size != size || !edit.slots.empty()) {
      send_vip(network.id, address, on, std::move(edit), missing);
    }
  }
}

void ServiceMap::revisit(const NodeId& node) {
  for (const auto& [service, task] : catalogue_.backends_on(node)) revisit(service, task);
}

void ServiceMap::revisit(const ServiceId& service, const TaskId& task) {
  const ServiceView* const view = catalogue_.service(service);
  if (view == nullptr) return;
  const auto backend = view->backends.find(task);
  const ServiceView::Backend left{.task = task};  // It has no address on any network.
  for (const ServiceView::Network& network : view->networks) {
    const auto known = services_.find({network.id, service});
    if (known == services_.end()) continue;
    revisit(*view, network.id, known->second, backend == view->backends.end() ? left : *backend);
    unsettled_.insert(known->first);
  }
}

void ServiceMap::revisit(const ServiceView& view, const NetworkId& network, OnNetwork& on,
                         const ServiceView::Backend& backend) {
  on.usable.put(view, backend, network, missing_, reach_, on.by_dns);
  on.listed.put(view, backend, network, missing_);
  const auto addresses = backend.addresses.find(network);
  if (backend.node == self_ && addresses != backend.addresses.end()) {
    on.local[backend.task] = addresses->second;
  } else {
    on.local.erase(backend.task);
  }
}

void ServiceMap::settle() {
  for (const Key& key : std::exchange(unsettled_, {})) {
    OnNetwork& on = services_.at(key);
    const BackendSelection::Change usable = on.usable.take();
    if (on.by_dns) edit_record(on.own, usable);
    edit_record(on.tasks, on.listed.take());
    for (auto& [address, vip] : on.vips) {
      const size_t size = vip.list.slots().size();
      SlotEdit edit = edit_slots(on, address.family(), vip, &usable);
      if (edit.size == size && edit.slots.empty()) continue;
      send_vip(key.first, address, on, std::move(edit), usable.missing);
    }
  }
}

void ServiceMap::replace_record(Record& record, Record now) {
  if (record.entry == now.entry && record.addresses == now.addresses) return;
  record = std::move(now);
  send_record(record);
}

void ServiceMap::send_record(const Record& record) {
  dns::NameEntry entry = record.entry;
  for (const auto& [address, count] : record.addresses) entry.ips.push_back(address);
  changes_.names.emplace_back(std::move(entry));
}

void ServiceMap::edit_record(Record& record, const BackendSelection::Change& change) {
  dns::EditedAddresses edit{record.entry.network, record.entry.key, {}, {}};
  for (const auto& [address, count] : counted_addresses(change.added)) {
    if ((record.addresses[address] += count) == count) edit.added.push_back(address);
  }
  for (const auto& [address, count] : counted_addresses(change.removed)) {
    if ((record.addresses.at(address) -= count) != 0) continue;
    record.addresses.erase(address);
    edit.removed.push_back(address);
  }
  if (!edit.added.empty() || !edit.removed.empty()) changes_.names.emplace_back(std::move(edit));
}

SlotEdit ServiceMap::edit_slots(const OnNetwork& on, Family family, Vip& vip,
                                const BackendSelection::Change* change) {
  std::vector<Ip> local;
  if (on.prefers_local) {
    for (const auto& [task, addresses] : on.local) {
      std::ranges::copy_if(addresses, std::back_inserter(local),
                           [family](const Ip& ip) { return ip.family() == family; });
    }
  }
  const bool was_local = std::exchange(vip.local, !local.empty());
  if (vip.local) return vip.list.assign(std::move(local));
  if (was_local || change == nullptr) {
    return vip.list.assign(weighted_addresses(on.usable.selected(), family));
  }
  return vip.list.edit(weighted_addresses(change->added, family),
                       weighted_addresses(change->removed, family));
}

void ServiceMap::send_vip(const NetworkId& network, const Ip& address, const OnNetwork& on,
                          SlotEdit edit, const std::vector<Ip>& missing) {
  VipChange change{std::move(edit), network, address, false, {}, on.client_affinity};
  std::ranges::copy_if(missing, std::back_inserter(change.missing), [&change](const Ip& ip) {
    return std::binary_search(change.left.begin(), change.left.end(), ip);
  });
  changes_.vips.push_back(std::move(change));
}

}  // namespace shoal::worker
