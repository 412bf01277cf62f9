// The part of the review that judges the named volumes on each host.
#include <algorithm>
#include <map>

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
  if (options["device"].starts_with(text_at(host.docker, "RootDir") + "/")) {
    remarks.refusals.push_back("Its device " + options["device"] + " would go with Docker.");
  }
  if (own == nullptr) return;
  const bool same = text_at(*own, "Driver") == driver &&
                    (driver != "local" || text_at(*own, "Options.device") == options["device"]);
  if (!same) remarks.refusals.emplace_back("Shoal already has another volume of this name.");
}

// Returns true if Shoal has the volume's data.
bool review_ownership(const std::string& name, const Host& host, const Group& users,
                      Remarks& remarks) {
  const Value* const own = find_item(items_at(host.shoal, "Volumes"), "Name", name);
  const std::string state = entry_at(host.volume_states, "", name);
  if (own == nullptr || state == "copying") return false;
  const bool used_in_swarm = std::ranges::any_of(users, [](const Service* service) {
    return service->phase == Phase::kUntouched && !service->finished;
  });
  if (state == "moved" && !used_in_swarm) return true;
  remarks.refusals.push_back(
      std::string(state == "moved" ? "It was moved before, and Swarm uses it again, so both may "
                                     "have new data."
                                   : "Shoal already has a volume of this name.") +
      " If you do not need the files in " + text_at(*own, "Mountpoint") +
      ", run `shoal volume rm " + name + "` on " + host.name + ".");
  return false;
}

void review_volume(const std::string& name, const Host& host, const Group& users, Review& review) {
  const Value* const volume = find_item(items_at(host.docker, "Volumes"), "Name", name);
  const Value* const own = find_item(items_at(host.shoal, "Volumes"), "Name", name);
  if (volume == nullptr && (own == nullptr || !is_plain_volume(*own))) return;
  Remarks remarks;
  bool moved = false;
  if (volume != nullptr && !is_plain_volume(*volume)) {
    review_definition(*volume, own, host, remarks);
  } else {
    moved = review_ownership(name, host, users, remarks);
    for (const Value& container : items_at(host.docker, "Containers")) {
      if (!moved && text_at(container, "Service").empty() && flag_at(container, "Running") &&
          find_item(items_at(container, "Volumes"), "", name) != nullptr) {
        remarks.refusals.push_back("The container " + text_at(container, "Name") +
                                   " uses it, and is no service. Stop that container first.");
      }
    }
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
    for (const auto& [name, group] : users) review_volume(name, host, group, review);
    if (!scope.whole) continue;
    for (const Value& volume : items_at(host.docker, "Volumes")) {
      const std::string name = text_at(volume, "Name");
      if (users.contains(name)) continue;
      Remarks remarks;
      if (entry_at(host.volume_states, "", name) == "moved") {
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
