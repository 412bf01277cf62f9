#include "worker/service/balance/service_map.h"

#include <algorithm>

#include "model/container/project.h"

namespace shoal::worker {
namespace {

constexpr char kTasks[] = "tasks.";

// The second entry of a service, beside the one under its id.
std::string tasks_key(const ServiceId& service) { return service.str() + "/tasks"; }

std::vector<std::string> with_tasks(const std::vector<std::string>& names) {
  std::vector<std::string> out;
  for (const std::string& name : names) out.push_back(kTasks + name);
  return out;
}

std::vector<Ip> local_backends(const ServiceView& service, const NetworkId& network,
                               const NodeId& self, Family family) {
  std::vector<Ip> out;
  for (const ServiceView::Backend& task : service.backends) {
    const auto addresses = task.addresses.find(network);
    if (task.node != self || addresses == task.addresses.end()) continue;
    std::ranges::copy_if(addresses->second, std::back_inserter(out),
                         [family](const Ip& ip) { return ip.family() == family; });
  }
  return out;
}

}  // namespace

std::vector<Ip> keep_places(const std::vector<Ip>& before, std::vector<Ip> now) {
  std::sort(now.begin(), now.end());
  std::vector<Ip> sorted = before;
  std::sort(sorted.begin(), sorted.end());
  std::vector<Ip> fresh;
  std::set_difference(now.begin(), now.end(), sorted.begin(), sorted.end(),
                      std::back_inserter(fresh));
  std::multiset<Ip> leaving;
  std::set_difference(sorted.begin(), sorted.end(), now.begin(), now.end(),
                      std::inserter(leaving, leaving.end()));
  std::vector<Ip> out = before;
  auto next = fresh.begin();
  for (size_t i = 0; i < out.size();) {
    const bool stays = leaving.extract(out[i]).empty();
    if (stays) {
      ++i;
    } else if (next != fresh.end()) {
      out[i++] = *next++;
    } else {
      out[i] = out.back();  // looked at next
      out.pop_back();
    }
  }
  out.insert(out.end(), next, fresh.end());
  return out;
}

void ServiceMap::follow(const Catalogue& catalogue, const Assignments& news) {
  const auto& now = catalogue.services();
  const auto put = [&](const ServicePtr& view) {
    Known& known = services_[view->id];
    if (known.view && *known.view == *view) return;
    known.view = view;
    refresh(known);
  };
  const auto remove = [&](const Known& known) {
    for (const auto& [network, was] : known.on) drop(network, was);
  };
  if (news.complete) {
    std::erase_if(services_, [&](const auto& item) {
      if (now.contains(item.first)) return false;
      remove(item.second);
      return true;
    });
    for (const auto& [id, view] : now) put(view);
    return;
  }
  for (const ServiceId& id : news.removed_services) {
    const auto known = services_.find(id);
    if (known == services_.end() || now.contains(id)) continue;
    remove(known->second);
    services_.erase(known);
  }
  for (const ServiceView& service : news.services) {
    const auto view = now.find(service.id);
    if (view != now.end()) put(view->second);
  }
}

void ServiceMap::set_missing(const NodeId& node, bool missing) {
  if (!(missing ? missing_.insert(node).second : missing_.erase(node) != 0)) return;
  for (auto& [id, known] : services_) {
    const auto& tasks = known.view->backends;
    const bool there = std::any_of(tasks.begin(), tasks.end(),
                                   [&](const auto& task) { return task.node == node; });
    if (there) refresh(known);
  }
}

void ServiceMap::set_reach(PeerReach reach) {
  const ReachChange change(reach_, reach);
  reach_ = std::move(reach);
  for (auto& [id, known] : services_) {
    if (!known.on.empty() && change.affects(*known.view)) refresh(known);
  }
}

void ServiceMap::join(const NetworkId& network, const std::string& name) {
  const auto [joined, is_new] = joined_.try_emplace(network, name);
  if (!is_new && joined->second == name) return;
  joined->second = name;
  for (auto& [id, known] : services_) {
    for (const ServiceView::Network& on : known.view->networks) {
      if (on.id == network) put(on, known);
    }
  }
}

void ServiceMap::leave(const NetworkId& network) {
  if (joined_.erase(network) == 0) return;
  for (auto& [id, known] : services_) {
    const auto was = known.on.find(network);
    if (was == known.on.end()) continue;
    drop(network, was->second);
    known.on.erase(was);
  }
}

bool ServiceMap::has_vips(const NetworkId& network) const { return vips_.contains(network); }

void ServiceMap::refresh(Known& service) {
  const auto& networks = service.view->networks;
  std::erase_if(service.on, [&](const auto& item) {
    const bool stays = std::any_of(networks.begin(), networks.end(),
                                   [&](const auto& on) { return on.id == item.first; });
    if (!stays) drop(item.first, item.second);
    return !stays;
  });
  for (const ServiceView::Network& on : networks) {
    if (joined_.contains(on.id)) put(on, service);
  }
}

BackendAddresses ServiceMap::select(const ServiceView& view, const ServiceView::Network& network,
                                    const OnNetwork& was) const {
  const bool by_dns = network.vips.empty();
  std::vector<Ip> in_use;
  if (by_dns && !was.names.empty()) in_use = was.names.front().ips;
  for (const auto& [vip, backends] : was.vips) {
    in_use.insert(in_use.end(), backends->begin(), backends->end());
  }
  return select_backends(view, network.id, missing_, reach_, in_use, by_dns);
}

void ServiceMap::put(const ServiceView::Network& network, Known& service) {
  const ServiceView& view = *service.view;
  OnNetwork& was = service.on[network.id];
  const BackendAddresses tasks = select(view, network, was);
  OnNetwork now;
  now.client_affinity = view.client_affinity;
  // Among the aliases, or an address of a task would be called so too.
  dns::NameEntry of_tasks{.network = network.id,
                          .network_name = joined_.at(network.id),
                          .key = tasks_key(view.id),
                          .aliases = with_tasks(network.aliases),
                          .ips = select_backends(view, network.id, missing_).usable};
  of_tasks.project = tagged_project(network.aliases);
  of_tasks.service = view.name;
  of_tasks.aliases.push_back(kTasks + view.name);
  dns::NameEntry own = of_tasks;
  own.key = view.id.str();
  own.aliases = network.aliases;
  if (network.vips.empty()) {
    own.aliases.push_back(view.name);
    own.ips = tasks.usable;
  } else {
    own.name = view.name;
    own.ips = network.vips;
  }
  now.names = {std::move(own), std::move(of_tasks)};
  for (size_t i = 0; i < now.names.size(); ++i) {
    if (i >= was.names.size() || was.names[i] != now.names[i]) {
      changes_.names.push_back(now.names[i]);
    }
  }
  for (const Ip& vip : network.vips) {
    std::vector<Ip> to;
    if (view.prefers_local) to = local_backends(view, network.id, self_, vip.family());
    if (to.empty()) {
      std::ranges::copy_if(tasks.weighted, std::back_inserter(to),
                           [&vip](const Ip& ip) { return ip.family() == vip.family(); });
    }
    const auto before = was.vips.find(vip);
    const bool is_new = before == was.vips.end();
    to = keep_places(is_new ? std::vector<Ip>() : *before->second, std::move(to));
    if (!is_new && *before->second == to && was.client_affinity == now.client_affinity) {
      now.vips.insert(*before);
      continue;
    }
    const Backends backends = std::make_shared<const std::vector<Ip>>(std::move(to));
    if (is_new) ++vips_[network.id];
    now.vips.emplace(vip, backends);
    changes_.vips.push_back({network.id, vip, backends, tasks.missing, now.client_affinity});
  }
  was.names.clear();
  std::erase_if(was.vips, [&](const auto& item) { return now.vips.contains(item.first); });
  drop(network.id, was);
  was = std::move(now);
}

void ServiceMap::drop(const NetworkId& network, const OnNetwork& was) {
  for (const dns::NameEntry& entry : was.names) {
    changes_.removed_names.emplace_back(network, entry.key);
  }
  for (const auto& [vip, backends] : was.vips) {
    changes_.vips.push_back({network, vip, nullptr, {}});
    if (--vips_[network] == 0) vips_.erase(network);
  }
}

}  // namespace shoal::worker
