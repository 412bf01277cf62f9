#include "diagnose/observe/host/name_check.h"

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace shoal::node::host_check {
namespace {

// Each distinct client costs one pass over the names of its networks, on the strand.
constexpr size_t kMaxNameClients = 128;
constexpr size_t kMaxReportedNames = 8;
constexpr size_t kMaxReportedOwners = 5;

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

std::string describe_ambiguity(const worker::dns::AmbiguousName& found,
                               const std::string& workload) {
  std::vector<std::string> owners;
  for (const auto& [owner, unique_name] : found.owners) {
    if (owners.size() == kMaxReportedOwners) break;
    owners.push_back(std::string(unique_name).append(" (").append(owner).append(")"));
  }
  if (owners.size() < found.owners.size()) owners.emplace_back("others");
  return "For " + workload + ", the name " + found.name + " matches " + and_list(owners) + ".";
}

}  // namespace

Outcome check_ambiguous_names(worker::Sandboxes& sandboxes) {
  std::map<std::string, std::string> evidence;  // by name
  for (const auto& [client, workload] : name_clients(sandboxes.table())) {
    const std::vector<NetworkId> networks(client.second.begin(), client.second.end());
    for (const auto& found : sandboxes.names().ambiguous(networks, client.first)) {
      evidence.emplace(found.name, describe_ambiguity(found, workload));
    }
  }
  if (evidence.empty()) return {"no ambiguous names", {}};
  diagnose::FindingText text;
  std::vector<std::string> names;
  for (const auto& [name, sentence] : evidence) {
    if (names.size() == kMaxReportedNames) break;
    names.push_back(name);
    text.evidence.push_back(sentence);
  }
  if (names.size() < evidence.size()) names.emplace_back("others");
  text.summary = (evidence.size() == 1 ? "The DNS name " + names.front() + " is"
                                       : "The DNS names " + and_list(names) + " are") +
                 " ambiguous, so clients may reach the wrong service.";
  text.remedy =
      "Make those clients use the full name of the service or container. To end the ambiguity, "
      "keep only one of the matches on the clients' networks, or give them different aliases.";
  return {"ambiguous: " + and_list(names),
          {diagnose::warning_finding("ambiguous-name", std::move(text))}};
}

}  // namespace shoal::node::host_check
