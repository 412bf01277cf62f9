#include "cli/migrate/plan/translation.h"

#include <algorithm>

#include "base/codec/text.h"
#include "base/types/ip.h"
#include "cli/migrate/plan/real_mounts.h"
#include "model/network_options.h"
#include "model/network_protections.h"
#include "model/rules/rules.h"

namespace shoal::cli::migrate {
namespace {

constexpr char kDefaultShoalSocket[] = "/run/shoal/docker.sock";
constexpr size_t kDigestDigits = 12;

std::string without_spaces(std::string text) {
  std::erase(text, ' ');
  return text;
}

void translate_networks(const Cluster& swarm, Value& spec) {
  const char* const path = items_at(spec, kNetworksPath).empty() ? "Networks" : kNetworksPath;
  Value::Array uses = items_at(spec, path);
  for (Value& use : uses) {
    const Value* const network = find_item(swarm.networks, "Id", text_at(use, "Target"));
    if (network != nullptr) put(use, "Target", text_at(*network, "Name"));
  }
  drop_entry(spec, "", "Networks");
  if (!uses.empty()) put(spec, kNetworksPath, std::move(uses));
}

void translate_file_uses(const Cluster& shoal, const FileKind& kind, Value& spec) {
  Value::Array uses = items_at(spec, kind.uses);
  for (Value& use : uses) {
    const Value* const copy = find_item(shoal.*kind.list, "Spec.Name", text_at(use, kind.name_key));
    if (copy != nullptr) put(use, kind.id_key, text_at(*copy, "ID"));
  }
  if (!uses.empty()) put(spec, kind.uses, std::move(uses));
}

void translate_node_ids(const Situation& situation, Value& spec, Remarks& remarks) {
  constexpr std::string_view kKey = "node.id";
  constexpr size_t kValueStart = kKey.size() + 2;  // after == or !=
  std::vector<std::string> constraints = texts_at(spec, kConstraintsPath);
  for (std::string& constraint : constraints) {
    const std::string compact = without_spaces(constraint);
    if (compact.size() <= kValueStart ||
        !equal_ignoring_case(compact.substr(0, kKey.size()), kKey)) {
      continue;
    }
    const std::string id = compact.substr(kValueStart);
    if (situation.swarm.node(id) == nullptr) continue;
    remarks.differences.push_back(
        "Its constraint on node.id gets the ID that " + hostname_of(situation.swarm, id) +
        " has in Shoal. Use node.hostname in the stack file before you deploy it again.");
    const Host* const host = situation.host_in_swarm(id);
    if (host != nullptr && !host->shoal_node.empty()) {
      constraint = compact.substr(0, kValueStart) + host->shoal_node;
    }
  }
  if (!constraints.empty()) put(spec, kConstraintsPath, array_of(constraints));
}

// While dockerd runs, such a bind would show a proxy or a monitor the Swarm.
void translate_docker_socket(const Situation& situation, Value& spec, Remarks& remarks) {
  const bool known = !situation.hosts.empty() && !situation.hosts.front().shoal_socket.empty();
  const std::string socket = known ? situation.hosts.front().shoal_socket : kDefaultShoalSocket;
  Value::Array mounts = items_at(spec, kMountsPath);
  for (Value& mount : mounts) {
    const std::string source = text_at(mount, "Source");
    if (source != "/var/run/docker.sock" && source != "/run/docker.sock") continue;
    put(mount, "Source", socket);
    remarks.differences.push_back(
        "It binds " + socket +
        " in place of Docker's socket, and so sees Shoal's services "
        "only. Make the same change in the stack file while dockerd runs.");
  }
  if (!mounts.empty()) put(spec, kMountsPath, std::move(mounts));
}

// Returns the name of a network of Shoal whose addresses overlap `subnet`, or an empty string.
std::string owner_of_subnet(const Situation& situation, const std::string& subnet) {
  const Result<Prefix> wanted = Prefix::parse(subnet);
  if (!wanted || !situation.shoal) return "";
  for (const Value& network : situation.shoal->networks) {
    if (text_at(network, "Driver") != "overlay") continue;
    for (const Value& range : items_at(network, "IPAM.Config")) {
      const Result<Prefix> taken = Prefix::parse(text_at(range, "Subnet"));
      if (taken && taken->overlaps(*wanted)) return text_at(network, "Name");
    }
  }
  return "";
}

// Swarm ignores these options, and Shoal would refuse the network.
void drop_missed_protections(Value& request, Remarks& remarks) {
  manager::NetworkSpec spec{.driver = "overlay", .internal = flag_at(request, "Internal")};
  for (const auto& [key, value] : members_at(request, "Options")) {
    spec.options[key] = entry_at(request, "Options", key);
  }
  for (const manager::MissedProtection& missed : manager::find_missed_protections(spec)) {
    drop_entry(request, "Options", missed.key);
    remarks.differences.push_back("As in Swarm, " + missed.cause +
                                  ". The option is left out. In the stack file, " + missed.remedy +
                                  ".");
  }
}

void translate_overlay(const Value& network, const Situation& situation, Value& request,
                       Remarks& remarks) {
  put(request, "Options", members_at(network, "Options"));
  drop_entry(request, "Options", manager::kVniOption);
  // Swarm encrypts whatever the value is, but in Shoal "false" turns encryption off.
  if (at(request, "Options").find("encrypted") != nullptr) put(request, "Options.encrypted", "");
  drop_missed_protections(request, remarks);
  // The move must need no port that Swarm did not need, so the cluster's default does not apply.
  if (at(request, "Options.encrypted").is_null() && at(request, "Options.encryption").is_null()) {
    put(request, "Options.encrypted", "false");
  }
  if (flag_at(network, "Ingress")) {
    put(request, "EnableIPv6", true);  // Published ports answer on IPv6 addresses too.
    return;
  }
  for (const Value& range : items_at(network, "IPAM.Config")) {
    const std::string subnet = text_at(range, "Subnet");
    if (const std::string owner = owner_of_subnet(situation, subnet); !owner.empty()) {
      remarks.differences.push_back(std::string("It gets another subnet, because ")
                                        .append(subnet + " overlaps Shoal's network ")
                                        .append(owner + "."));
      return;
    }
  }
  put(request, "IPAM.Config", items_at(network, "IPAM.Config"));
  put(request, "EnableIPv6", flag_at(network, "EnableIPv6"));
}

}  // namespace

Value translate_service(const Service& service, const Situation& situation, Remarks& remarks) {
  Value spec = service.spec;
  translate_networks(situation.swarm, spec);
  if (situation.shoal) {
    translate_file_uses(*situation.shoal, kSecretKind, spec);
    translate_file_uses(*situation.shoal, kConfigKind, spec);
  }
  translate_node_ids(situation, spec, remarks);
  translate_docker_socket(situation, spec, remarks);
  follow_real_mounts(service, situation, spec, remarks);
  if (!service.finished) return spec;
  remarks.differences.emplace_back(
      "It has ended, so it is created without running. The next deployment runs it.");
  put_entry(spec, "Labels", kOriginLabel, service.id);
  return parked_spec(std::move(spec));
}

Value parked_spec(Value spec) {
  if (is_replicated(spec)) {
    put(spec, kReplicasPath, 0);
  } else if (!at(spec, "Mode.ReplicatedJob").is_null()) {
    put(spec, "Mode.ReplicatedJob.TotalCompletions", 0);
  } else if (!has_constraint(spec, kStoppedConstraint)) {
    add_constraint(spec, kStoppedConstraint);
  }
  return spec;
}

Value translate_network(const Value& network, const Situation& situation, Remarks& remarks) {
  const std::string driver = text_at(network, "Driver");
  Value request = Value::object({{"Name", text_at(network, "Name")},
                                 {"Driver", driver},
                                 {"Scope", "swarm"},
                                 {"Attachable", flag_at(network, "Attachable")},
                                 {"Ingress", flag_at(network, "Ingress")},
                                 {"Labels", members_at(network, "Labels")}});
  put_entry(request, "Labels", kOriginLabel, text_at(network, "Id"));
  const std::string config = text_at(network, "ConfigFrom.Network");
  if (config.empty()) {
    put(request, "Internal", flag_at(network, "Internal"));
  } else {
    put(request, "ConfigFrom.Network", config);
  }
  if (const std::string ipam = text_at(network, "IPAM.Driver");
      !ipam.empty() && ipam != "default") {
    remarks.refusals.push_back("Shoal does not support the IPAM driver " + ipam + " in a cluster.");
  }
  if (driver == "overlay") {
    translate_overlay(network, situation, request, remarks);
  } else if (!manager::can_have_swarm_scope(driver)) {
    remarks.refusals.push_back("Shoal does not support the driver " + driver + " for services.");
  }
  return request;
}

Value translate_file(const Value& file) {
  Value spec = at(file, "Spec");
  put_entry(spec, "Labels", kOriginLabel, text_at(file, "ID"));
  return spec;
}

bool is_copy_of(const std::string& id, const Value& labels, const Value& own_labels) {
  const std::string origin = entry_at(own_labels, "", kOriginLabel);
  const std::string stack = entry_at(labels, "", kStackLabel);
  if (!origin.empty()) return origin == id;
  return !stack.empty() && stack == entry_at(own_labels, "", kStackLabel);
}

Value translate_node(const Value& node, const Value& own, const Situation& situation,
                     Remarks& remarks) {
  Value spec = at(own, "Spec");
  // In Shoal, a constraint on an engine label also matches a node label.
  for (const char* path : {"Spec.Labels", "Description.Engine.Labels"}) {
    for (const auto& [key, value] : members_at(node, path)) {
      const Value* const present = at(spec, "Labels").find(key);
      if (present == nullptr) {
        put_entry(spec, "Labels", key, value);
      } else if (present->text() != value.text()) {
        remarks.differences.push_back("Its label " + key + " is \"" + present->text() +
                                      "\" in Shoal, and not \"" + value.text() + "\".");
      }
    }
  }
  const std::string availability = text_at(node, "Spec.Availability");
  if (availability == text_at(spec, "Availability")) return spec;
  // Draining a node would move the tasks that Shoal already runs.
  if (situation.shoal->services.empty() && availability != "active") {
    put(spec, "Availability", availability);
  } else {
    remarks.differences.push_back("Its availability is " + text_at(spec, "Availability") +
                                  " in Shoal, and " + availability + " in Swarm.");
  }
  return spec;
}

bool is_pinned(const std::string& image) {
  return image.starts_with("sha256:") || image.find('@') != std::string::npos;
}

UnpinnedImage unpinned_image(const std::string& image) {
  const std::string tag = ":migrated-" + image.substr(image.rfind(':') + 1, kDigestDigits);
  if (image.find('@') == std::string::npos) return {"localhost/image" + tag, ""};
  const std::string name = image.substr(0, image.find('@'));
  const size_t colon = name.find(':', name.rfind('/') + 1);
  return {name.substr(0, colon) + tag, colon == std::string::npos ? "" : name};
}

}  // namespace shoal::cli::migrate
