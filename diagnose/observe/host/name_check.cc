#include "diagnose/observe/host/name_check.h"

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace shoal::diagnose::host_check {
namespace {

// Each distinct client costs one pass over the names of its networks, on the strand.
constexpr size_t kMaxNameClients = 128;

// The project and the networks of a namespace decide how it resolves names.
using NameClient = std::pair<std::string, std::set<NetworkId>>;

// Returns the name of one workload for each distinct client.
std::map<NameClient, std::string> name_clients(const worker::EndpointTable& table) {
  std::map<std::string, std::pair<NameClient, std::string>> spaces;
  for (const worker::Scope scope : {worker::Scope::kOverlay, worker::Scope::kLocal}) {
    for (const auto& [id, endpoint] : table.all(scope)) {
      const worker::Attachment& record = endpoint.record;
      if (!endpoint.attached() || record.space.is_host()) continue;
      auto& [client, workload] = spaces[worker::space_key(record.space)];
      if (client.first.empty()) client.first = record.project;
      client.second.insert(record.endpoint.network_id);
      workload = record.endpoint.spec.name;
    }
  }
  std::map<NameClient, std::string> out;
  for (const auto& [key, space] : spaces) {
    if (out.size() < kMaxNameClients) out.insert(space);
  }
  return out;
}

}  // namespace

Outcome check_ambiguous_names(worker::Sandboxes& sandboxes) {
  std::map<std::string, Ambiguity> ambiguous;
  for (const auto& [client, workload] : name_clients(sandboxes.table())) {
    const std::vector<NetworkId> networks(client.second.begin(), client.second.end());
    for (const auto& found : sandboxes.names().ambiguous(networks, client.first)) {
      ambiguous.emplace(found.name, Ambiguity{workload, found.owners});
    }
  }
  return judge_names(ambiguous);
}

}  // namespace shoal::diagnose::host_check
