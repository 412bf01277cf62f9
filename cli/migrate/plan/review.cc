#include "cli/migrate/plan/review.h"

#include <algorithm>

#include "cli/migrate/plan/copies.h"
#include "cli/migrate/plan/safeguards.h"
#include "model/rules/rules.h"

namespace shoal::cli::migrate {
namespace {

void review_daemons(const Host& host, Remarks& remarks) {
  if (flag_at(host.docker, "RemapsUsers")) {
    remarks.refusals.emplace_back(
        "dockerd remaps user IDs and Shoal does not, so files would have the wrong owners.");
  }
  const std::string driver = text_at(host.docker, "LoggingDriver");
  if (driver != "json-file" && driver != "local" &&
      driver != text_at(host.shoal, "LoggingDriver")) {
    remarks.differences.push_back("dockerd's default log driver is " + driver +
                                  ". Set log-driver in shoald's configuration too.");
  }
  std::vector<std::string> missing;
  for (const std::string& registry : texts_at(host.docker, "Registries")) {
    if (find_item(items_at(host.shoal, "Registries"), "", registry) == nullptr) {
      missing.push_back(registry);
    }
  }
  if (!missing.empty()) {
    remarks.differences.push_back("dockerd has mirrors or insecure registries: " + listed(missing) +
                                  ". Add them to shoald's configuration too.");
  }
  remarks.refusals.insert(remarks.refusals.end(), host.problems.begin(), host.problems.end());
}

Remarks review_node(const Value& node, const Situation& situation) {
  Remarks remarks;
  const Host* const host = situation.host_in_swarm(text_at(node, "ID"));
  if (const std::string os = text_at(node, "Description.Platform.OS"); os != "linux") {
    remarks.differences.push_back("It runs " + os + ", so it cannot join Shoal.");
  } else if (host == nullptr && situation.shoal) {
    remarks.differences.emplace_back(
        "It has not joined Shoal or does not answer, so nothing is copied from it.");
  }
  if (host == nullptr) return remarks;
  review_daemons(*host, remarks);
  const Value* const own = situation.shoal ? situation.shoal->node(host->shoal_node) : nullptr;
  if (own == nullptr) return remarks;
  translate_node(node, *own, situation, remarks);
  if (const std::string role = text_at(node, "Spec.Role"); role != text_at(*own, "Spec.Role")) {
    remarks.differences.push_back(
        "It is a " + role + " in Swarm only. To change that, run `shoal " + "node " +
        (role == "manager" ? "promote " : "demote ") + host->shoal_node + "`.");
  }
  return remarks;
}

void review_settings(const Situation& situation, const Group& moving, Review& review) {
  constexpr char kAutolock[] = "Spec.EncryptionConfig.AutoLockManagers";
  const Value& swarm = situation.swarm.swarm;
  Remarks remarks;
  if (flag_at(swarm, kAutolock) &&
      !(situation.shoal && flag_at(situation.shoal->swarm, kAutolock))) {
    remarks.differences.emplace_back(
        "It has autolock. To protect the secrets in the same way, run `shoal update "
        "--autolock=true`.");
  }
  if (!items_at(swarm, "Spec.CAConfig.ExternalCAs").empty()) {
    remarks.differences.emplace_back("It has an external CA. Shoal uses a CA of its own.");
  }
  if (!at(swarm, "Spec.TaskDefaults.LogDriver").is_null()) {
    remarks.differences.emplace_back(
        "It has a default log driver. Set log-driver in shoald's configuration on each node.");
  }
  if (situation.shoal && may_have_volumes(situation, moving)) {
    remarks.refusals = check_silent_nodes(situation);
  }
  review.add("swarm", situation.swarm.id(), std::move(remarks));
}

// Returns true if Shoal has the object's copy.
bool review_namesake(const Value* own, const char* labels, const std::string& id,
                     Remarks& remarks) {
  if (own == nullptr) return false;
  const std::string origin = entry_at(*own, labels, kOriginLabel);
  if (origin.empty()) {
    remarks.differences.emplace_back("Shoal already has one of this name, which is used instead.");
  } else if (origin != id) {
    remarks.refusals.emplace_back(
        "Shoal has a copy of an earlier one with this name. Remove that copy if no service in "
        "Shoal needs it.");
  }
  return origin == id;
}

void review_neighbors(const Value& network, const Situation& situation, const Scope& scope,
                      Remarks& remarks) {
  const std::string id = text_at(network, "Id");
  std::set<std::string> staying;
  for (const Service& service : situation.swarm.services) {
    if (scope.contains(service) || situation.has_moved(service)) continue;
    if (std::ranges::count(networks_of(service), id) != 0) staying.insert(service.unit());
  }
  for (const Host& host : situation.hosts) {
    for (const Value& container : items_at(host.docker, "Containers")) {
      if (text_at(container, "Service").empty() &&
          find_item(items_at(container, "Networks"), "", text_at(network, "Name")) != nullptr) {
        staying.insert("container " + text_at(container, "Name") + " on " + host.name);
      }
    }
  }
  if (staying.empty()) return;
  remarks.differences.push_back("It is shared with what stays in Docker: " + listed(staying) +
                                ". The two sides will not reach each other on it.");
}

// An object that nothing uses does not hold up the migration.
void add_object(const char* kind, const std::string& name, Remarks remarks, bool used, bool copied,
                Review& review) {
  if (used || remarks.refusals.empty()) {
    const bool quiet = remarks.differences.empty() && remarks.refusals.empty();
    return review.add(kind, name, std::move(remarks), copied && quiet ? "moved" : nullptr);
  }
  remarks.differences = std::exchange(remarks.refusals, {});
  review.add(kind, name, std::move(remarks), "stays");
}

void review_networks(const Situation& situation, const Scope& scope, Review& review) {
  const auto encrypts = [](const Value& network) {
    return at(network, "Options").find("encrypted") != nullptr;
  };
  const auto note_cleartext = [&](const Value& network, const Value* own) {
    const Value& result = own != nullptr ? *own : network;
    if (text_at(result, "Driver") != "overlay" || encrypts(network)) return;
    if (own == nullptr || !has_encryption(*own)) {
      review.unencrypted.push_back(text_at(result, "Name"));
    }
  };
  for (const Value* network : scope.networks) {
    const std::string name = text_at(*network, "Name");
    const std::string id = text_at(*network, "Id");
    const Value* const own = situation.shoal ? situation.shoal->network_named(name) : nullptr;
    Remarks remarks;
    const bool copied = review_namesake(own, "Labels", id, remarks);
    if (own == nullptr) translate_network(*network, situation, remarks);
    if (own != nullptr && encrypts(*network) && !has_encryption(*own)) {
      remarks.refusals.push_back("It is encrypted, but Shoal's is not. Run `" +
                                 encryption_command(name) + "`.");
    }
    if (const Status valid = manager::check_name("network", name); !valid) {
      remarks.refusals.push_back("Shoal refuses it: " + valid.error().message + ".");
    }
    review_neighbors(*network, situation, scope, remarks);
    const bool used = std::ranges::any_of(scope.services, [&](const Service* service) {
      return std::ranges::count(networks_of(*service), id) != 0;
    });
    if (remarks.refusals.empty()) note_cleartext(*network, own);
    add_object("network", name, std::move(remarks), used, copied, review);
  }
  const Value* const ingress = situation.swarm.ingress();
  if (ingress == nullptr) return;
  const Value* const own = situation.shoal ? situation.shoal->ingress() : nullptr;
  Remarks remarks;
  if (own != nullptr && encrypts(*ingress) && !has_encryption(*own)) {
    remarks.differences.push_back("It is encrypted, but Shoal's ingress network is not. Run `" +
                                  encryption_command(text_at(*own, "Name")) + "`.");
  }
  note_cleartext(*ingress, own);
  review.add("network", text_at(*ingress, "Name"), std::move(remarks));
}

void review_files(const FileKind& kind, const Situation& situation, const Scope& scope,
                  Review& review) {
  for (const Value* file : scope.files(situation.swarm, kind)) {
    const std::string name = text_at(*file, "Spec.Name");
    const std::string id = text_at(*file, "ID");
    const Value* const own = situation.shoal ? situation.shoal->namesake(kind, *file) : nullptr;
    Remarks remarks;
    const bool copied = review_namesake(own, "Spec.Labels", id, remarks);
    if (own != nullptr && situation.choices.use_shoal.contains(choice_name(kind, *file))) {
      remarks = {.differences = {"Shoal's is used instead, as you have chosen."}};
    } else if (!remarks.refusals.empty()) {
      remarks.refusals.back() += " Otherwise, pass `--use-shoal " + choice_name(kind, *file) + "`.";
    } else if (!remarks.differences.empty() && can_read_secret(*file)) {
      remarks.differences.back() += " `run` first compares their contents.";
    }
    if (own == nullptr && kind.list == &Cluster::secrets && !can_read_secret(*file)) {
      remarks.refusals.emplace_back(
          "Swarm does not return the content of a secret with a template or a driver. Create a "
          "secret of this name in Shoal first.");
    }
    const bool used = std::ranges::any_of(scope.services, [&](const Service* service) {
      return find_item(items_at(service->spec, kind.uses), kind.id_key, id) != nullptr;
    });
    add_object(kind.noun, name, std::move(remarks), used, copied, review);
  }
}

void review_containers(const Situation& situation, Review& review) {
  for (const Host& host : situation.hosts) {
    for (const Value& container : items_at(host.docker, "Containers")) {
      if (!text_at(container, "Service").empty()) continue;
      review.add("container", text_at(container, "Name") + " on " + host.name, {}, "stays");
    }
  }
}

void review_space(const Situation& situation, const Group& moving, Review& review) {
  const bool refused = review.has_refusals();
  for (const auto& [host, names] : volumes_of(situation, moving)) {
    Remarks remarks{.refusals = check_space(situation, {{host, names}}, false)};
    if (remarks.refusals.empty()) continue;
    review.lacks_only_space = !refused;
    review.add("disk", host->name, std::move(remarks));
  }
}

}  // namespace

bool Review::has_refusals() const {
  return std::ranges::any_of(objects,
                             [](const Verdict& each) { return !each.remarks.refusals.empty(); });
}

void Review::add(std::string kind, std::string name, Remarks remarks, const char* result) {
  if (result == nullptr) result = remarks.differences.empty() ? "moves" : "differs";
  if (!remarks.refusals.empty()) result = "cannot move";
  objects.push_back({std::move(kind), std::move(name), result, std::move(remarks)});
}

Review review_move(const Situation& situation, const Scope& scope) {
  Review review;
  review.unseen = situation.unseen;
  const Group moving = situation.not_yet_moved(scope.services);
  review_settings(situation, moving, review);
  for (const Value& node : situation.swarm.nodes) {
    review.add("node", text_at(node, "Description.Hostname"), review_node(node, situation));
  }
  review_networks(situation, scope, review);
  review_files(kConfigKind, situation, scope, review);
  review_files(kSecretKind, situation, scope, review);
  review_volumes(situation, scope, review);
  for (const Service* service : scope.services) {
    review.add("service", service->name, review_service(*service, situation, scope),
               situation.has_moved(*service) ? "moved" : nullptr);
  }
  if (scope.whole) review_containers(situation, review);
  review_space(situation, moving, review);
  return review;
}

bool can_read_secret(const Value& secret) {
  return text_at(secret, "Spec.Driver.Name").empty() &&
         text_at(secret, "Spec.Templating.Name").empty();
}

}  // namespace shoal::cli::migrate
