#include "cli/migrate/plan/situation.h"

#include <algorithm>
#include <map>
#include <numeric>

#include "model/settings/service_codecs.h"

namespace shoal::cli::migrate {
namespace {

std::vector<Group> connected_groups(const Situation& situation, const Group& services) {
  std::vector<size_t> parents(services.size());
  std::iota(parents.begin(), parents.end(), 0);
  const auto root = [&parents](size_t i) {
    while (parents[i] != i) i = parents[i] = parents[parents[i]];
    return i;
  };
  std::map<std::string, size_t> first_users;
  for (size_t i = 0; i < services.size(); ++i) {
    const auto share = [&](const std::string& thing) {
      const size_t first = root(first_users.try_emplace(thing, i).first->second);
      parents[root(i)] = first;
    };
    share("unit " + services[i]->unit());
    for (const std::string& id : networks_of(*services[i])) {
      const Value* const network = find_item(situation.swarm.networks, "Id", id);
      if (network == nullptr || !is_predefined(*network)) share("network " + id);
    }
    for (const std::string& name : situation.volumes_anywhere(*services[i])) {
      share("volume " + name);
    }
  }
  std::map<size_t, Group> by_root;
  for (size_t i = 0; i < services.size(); ++i) by_root[root(i)].push_back(services[i]);
  std::vector<Group> groups;
  groups.reserve(by_root.size());
  for (auto& entry : by_root) groups.push_back(std::move(entry.second));
  return groups;
}

Status check_unit_name(const Cluster& swarm, const std::string& name) {
  const auto in_stack = [&name](const Value::Array& objects, const char* labels) {
    return std::ranges::any_of(
        objects, [&](const Value& each) { return entry_at(each, labels, kStackLabel) == name; });
  };
  const bool known =
      std::ranges::any_of(swarm.services,
                          [&](const Service& each) { return each.unit() == name; }) ||
      in_stack(swarm.networks, "Labels") || in_stack(swarm.secrets, "Spec.Labels") ||
      in_stack(swarm.configs, "Spec.Labels");
  if (known && !name.empty()) return ok_status();
  if (const Service* service = swarm.service(name)) {
    return invalid_argument("service " + name + " belongs to stack " + service->stack +
                            ", which moves as a whole: name the stack");
  }
  return not_found("the Swarm has no stack or service \"" + name + "\"");
}

}  // namespace

const Service* Cluster::service(std::string_view name) const {
  const auto found = std::ranges::find(services, name, &Service::name);
  return found == services.end() ? nullptr : &*found;
}

const Value* Cluster::network_named(std::string_view name) const {
  const auto found = std::ranges::find_if(networks, [name](const Value& network) {
    return text_at(network, "Name") == name && text_at(network, "Scope") == "swarm";
  });
  return found == networks.end() ? nullptr : &*found;
}

const Value* Cluster::ingress() const {
  const auto found =
      std::ranges::find_if(networks, [](const Value& each) { return flag_at(each, "Ingress"); });
  return found == networks.end() ? nullptr : &*found;
}

const Value* Cluster::namesake(const FileKind& kind, const Value& file) const {
  return find_item(this->*kind.list, "Spec.Name", text_at(file, "Spec.Name"));
}

bool Host::has_volume(std::string_view volume) const {
  return find_item(items_at(docker, "Volumes"), "Name", volume) != nullptr ||
         find_item(items_at(shoal, "Volumes"), "Name", volume) != nullptr;
}

const Value& Host::volume(std::string_view volume) const {
  static const Value kNoFacts;
  const Value* const found = at(facts, "Volumes").find(volume);
  return found == nullptr ? kNoFacts : *found;
}

bool Situation::is_given_up(const std::string& node) const {
  if (host_in_swarm(node) != nullptr || host_in_shoal(node) != nullptr) return false;
  return choices.given_up.contains(node) || choices.given_up.contains(hostname_of(swarm, node)) ||
         (shoal && choices.given_up.contains(hostname_of(*shoal, node)));
}

const Host* Situation::host_in_swarm(std::string_view node) const {
  const auto found = std::ranges::find(hosts, node, &Host::swarm_node);
  return found == hosts.end() ? nullptr : &*found;
}

const Host* Situation::host_in_shoal(std::string_view node) const {
  const auto found = std::ranges::find(hosts, node, &Host::shoal_node);
  return found == hosts.end() ? nullptr : &*found;
}

std::set<std::string> Situation::volumes_on(const Service& service, std::string_view node) const {
  const Value* const found = swarm.node(node);
  if (found == nullptr) return {};
  // The review refuses a service whose sources cannot be expanded.
  Result<std::set<std::string>> names = mount_sources(service, *found, "volume");
  return names ? std::move(*names) : std::set<std::string>();
}

std::set<std::string> Situation::volumes_anywhere(const Service& service) const {
  std::set<std::string> names;
  for (const Value& node : swarm.nodes) {
    if (auto here = mount_sources(service, node, "volume")) names.merge(*here);
  }
  return names;
}

bool Situation::has_moved(const Service& service) const {
  if (!service.finished) return service.phase == Phase::kMoved;
  return shoal && shoal->service(service.name) != nullptr;
}

Group Situation::not_yet_moved(Group services) const {
  std::erase_if(services, [this](const Service* each) { return has_moved(*each); });
  return services;
}

std::string hostname_of(const Cluster& cluster, std::string_view node) {
  const Value* const found = cluster.node(node);
  return found == nullptr ? std::string(node) : text_at(*found, "Description.Hostname");
}

bool takes_tasks(const Value& node) {
  return text_at(node, "Status.State") == "ready" && text_at(node, "Spec.Availability") == "active";
}

bool is_predefined(const Value& network) {
  return settings::is_predefined_network(text_at(network, "Name"));
}

bool is_plain_volume(const Value& volume) {
  return text_at(volume, "Driver") == "local" && members_at(volume, "Options").empty();
}

std::set<std::string> units_of(const Group& group) {
  std::set<std::string> units;
  for (const Service* service : group) units.insert(service->unit());
  return units;
}

std::vector<std::string> names_of(const Group& group) {
  std::vector<std::string> names;
  for (const Service* service : group) names.push_back(service->name);
  return names;
}

std::vector<const Value*> Scope::files(const Cluster& swarm, const FileKind& kind) const {
  std::set<std::string> used;
  for (const Service* service : services) {
    for (const Value& use : items_at(service->spec, kind.uses)) {
      used.insert(text_at(use, kind.id_key));
    }
  }
  std::vector<const Value*> found;
  for (const Value& file : swarm.*kind.list) {
    if (whole || used.contains(text_at(file, "ID")) ||
        units.contains(entry_at(file, "Spec.Labels", kStackLabel))) {
      found.push_back(&file);
    }
  }
  return found;
}

Result<Scope> select_scope(const Situation& situation, const std::vector<std::string>& names) {
  for (const std::string& name : names) SHOAL_TRY(check_unit_name(situation.swarm, name));
  Scope scope;
  scope.whole = names.empty();
  scope.units = {names.begin(), names.end()};
  std::set<std::string> used;
  for (const Service& service : situation.swarm.services) {
    if (!scope.contains(service)) continue;
    scope.services.push_back(&service);
    for (const std::string& id : networks_of(service)) used.insert(id);
  }
  scope.groups = connected_groups(situation, scope.services);
  for (const Value& network : situation.swarm.networks) {
    if (text_at(network, "Scope") != "swarm" || flag_at(network, "Ingress") ||
        is_predefined(network)) {
      continue;
    }
    if (scope.whole || used.contains(text_at(network, "Id")) ||
        scope.units.contains(entry_at(network, "Labels", kStackLabel))) {
      scope.networks.push_back(&network);
    }
  }
  return scope;
}

}  // namespace shoal::cli::migrate
