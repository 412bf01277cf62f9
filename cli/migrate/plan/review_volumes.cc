// The part of the review that judges the named volumes on each host.
#include <algorithm>
#include <map>

#include "cli/migrate/plan/copies.h"
#include "cli/migrate/plan/review.h"
#include "model/spec/mount_rules.h"

namespace shoal::cli::migrate {
namespace {

// The data of such a volume is elsewhere, so Shoal only gets its definition.
void review_definition(const Value& volume, const Value* own, const Host& host, Remarks& remarks) {
  const std::string driver = text_at(volume, "Driver");
  VolumeOptions options;
  for (const auto& [key, value] : members_at(volume, "Options")) options[key] = value.text();
  const Status valid =
      driver == "local" ? check_volume_options(options) : check_volume_driver(driver);
  if (!valid) {
    remarks.refusals.push_back("Shoal refuses it: " + valid.error().message + ".");
  } else if (driver.find(':') != std::string::npos) {
    remarks.refusals.push_back("Its driver " + driver + " is a managed plugin, which Shoal lacks.");
  }
  if (options["device"].starts_with(text_at(host.docker, "RootDir") + "/") ||
      !entry_at(host.facts, "Paths", options["device"]).empty()) {
    remarks.refusals.push_back("Its device " + options["device"] + " would go with Docker.");
  }
  if (own != nullptr && !same_definition(volume, *own)) {
    remarks.refusals.emplace_back("Shoal already has another volume of this name.");
  }
}

void review_volume(const Situation& situation, const std::string& name, const Host& host,
                   const Group& users, Review& review) {
  const Value* const volume = find_item(items_at(host.docker, "Volumes"), "Name", name);
  const Value* const own = find_item(items_at(host.shoal, "Volumes"), "Name", name);
  if (volume == nullptr && (own == nullptr || !is_plain_volume(*own))) return;
  Remarks remarks;
  bool moved = false;
  if (volume != nullptr && !is_plain_volume(*volume)) {
    review_definition(*volume, own, host, remarks);
  } else {
    const VolumePlan plan = plan_volume(situation, host, name, false);
    if (!plan.refusal.empty()) remarks.refusals.push_back(plan.refusal);
    moved = own != nullptr && !plan.copies && plan.refusal.empty();
    for (const Value& container : items_at(host.docker, "Containers")) {
      if (!moved && text_at(container, "Service").empty() && flag_at(container, "Running") &&
          find_item(items_at(container, "Volumes"), "", name) != nullptr) {
        remarks.refusals.push_back("The container " + text_at(container, "Name") +
                                   " uses it, and is no service. Stop that container first.");
      }
    }
  }
  // `run` does not touch the volumes of services that have moved, so they hold up no others.
  if (!moved && situation.not_yet_moved(users).empty() && !host.volume(name).is_null()) {
    remarks = {.differences = {"Docker has data that Shoal lacks. `finish` copies it or asks."}};
  }
  review.add("volume", name + " on " + host.name, std::move(remarks), moved ? "moved" : nullptr);
}

// A task shows that its node has the volume, even if the node cannot be asked.
void list_unseen_volumes(const Situation& situation, const Scope& scope, Review& review) {
  std::set<std::string> volumes;
  for (const Service* service : scope.services) {
    for (const std::string& node : service->nodes) {
      if (situation.host_in_swarm(node) != nullptr) continue;
      for (const std::string& name : situation.volumes_on(*service, node)) {
        volumes.insert(name + " on " + hostname_of(situation.swarm, node));
      }
    }
  }
  for (const std::string& volume : volumes) review.add("volume", volume, {}, "not seen");
}

}  // namespace

void review_volumes(const Situation& situation, const Scope& scope, Review& review) {
  list_unseen_volumes(situation, scope, review);
  for (const Host& host : situation.hosts) {
    std::map<std::string, Group> users;
    for (const Service* service : scope.services) {
      for (const std::string& name : situation.volumes_on(*service, host.swarm_node)) {
        users[name].push_back(service);
      }
    }
    for (const auto& [name, group] : users) review_volume(situation, name, host, group, review);
    if (!scope.whole) continue;
    for (const Value& volume : items_at(host.docker, "Volumes")) {
      const std::string name = text_at(volume, "Name");
      if (users.contains(name)) continue;
      Remarks remarks;
      if (entry_at(host.volume_states, "", name) == "moved" &&
          find_item(items_at(host.shoal, "Volumes"), "Name", name) != nullptr) {
        review.add("volume", name + " on " + host.name, {}, "moved");
        continue;
      }
      remarks.differences.emplace_back(
          "No service uses it. `shoal migrate finish` copies it unless a container runs with it.");
      review.add("volume", name + " on " + host.name, std::move(remarks));
    }
  }
}

}  // namespace shoal::cli::migrate
