#include "worker/session/catalogue.h"

#include "base/types/error_reason.h"

namespace shoal::worker {
namespace {

void put(std::map<NetworkId, NetworkPtr>& table, const manager::Network& network) {
  table.insert_or_assign(network.id, std::make_shared<const manager::Network>(network));
}
void put(std::map<ServiceId, ServicePtr>& table, const ServiceView& service) {
  table.insert_or_assign(service.id, std::make_shared<const ServiceView>(service));
}
void put(std::map<TaskId, AssignedTask>& table, const AssignedTask& task) {
  table.insert_or_assign(task.task.id, task);
}
void put(std::map<manager::TaskFileId, FilePtr>& table, const manager::TaskFile& file) {
  table.insert_or_assign(file.id, std::make_shared<const manager::TaskFile>(file));
}
template <typename Id, typename T>
void put(std::map<Id, T>& table, const T& object) {
  table.insert_or_assign(object.id, object);
}

template <typename Id, typename Held, typename T>
void merge(std::map<Id, Held>& table, const std::vector<T>& changed,
           const std::vector<Id>& removed) {
  for (const Id& id : removed) table.erase(id);
  for (const T& object : changed) put(table, object);
}

template <typename Id, typename T>
std::vector<T> values(const std::map<Id, T>& table) {
  std::vector<T> out;
  out.reserve(table.size());
  for (const auto& [id, object] : table) out.push_back(object);
  return out;
}

}  // namespace

void Catalogue::apply(const Assignments& assignments) {
  if (assignments.complete) {
    networks_.clear();
    encrypted_networks_.clear();
    endpoints_.clear();
    nodes_.clear();
    tasks_.clear();
    services_.clear();
    files_.clear();
  }
  merge(networks_, assignments.networks, assignments.removed_networks);
  for (const NetworkId& id : assignments.removed_networks) encrypted_networks_.erase(id);
  for (const manager::Network& network : assignments.networks) {
    encrypted_networks_.erase(network.id);
    if (manager::is_encrypted(network.spec)) encrypted_networks_.insert(network.id);
  }
  merge(endpoints_, assignments.endpoints, assignments.removed_endpoints);
  merge(nodes_, assignments.nodes, assignments.removed_nodes);
  merge(tasks_, assignments.tasks, assignments.removed_tasks);
  merge(services_, assignments.services, assignments.removed_services);
  merge(files_, assignments.files, assignments.removed_files);
  if (assignments.services_round != 0) services_round_ = assignments.services_round;
}

Result<manager::Network> Catalogue::find_network(std::string_view reference) const {
  if (reference.empty()) return invalid_argument("a network name or ID is required");
  const auto exact = networks_.find(NetworkId(reference));
  if (exact != networks_.end()) return *exact->second;
  const manager::Network* by_prefix = nullptr;
  size_t prefixes = 0;
  for (const auto& [id, network] : networks_) {
    if (network->spec.name == reference) return *network;
    if (!id.view().starts_with(reference)) continue;
    by_prefix = network.get();
    ++prefixes;
  }
  const std::string quoted = "\"" + std::string(reference.substr(0, 64)) + "\"";
  if (prefixes > 1) {
    return invalid_argument("network " + quoted + " is ambiguous: " + std::to_string(prefixes) +
                            " IDs match this prefix; use a longer prefix or the name")
        .because(ErrorReason::kAmbiguousPrefix);
  }
  if (by_prefix == nullptr) {
    return not_found("network " + quoted + " not found: see `shoal network ls`")
        .because(ErrorReason::kNetworkNotOnHost);
  }
  return *by_prefix;
}

Catalogue::Content Catalogue::content() const {
  Content out{values(networks_), {}, values(nodes_), values(services_)};
  for (const auto& [id, endpoint] : endpoints_) {
    if (!endpoint.task_id.empty()) out.endpoints.push_back(endpoint);
  }
  return out;
}

}  // namespace shoal::worker
