#include "cli/migrate/volume_copies.h"

#include "api/view/container_view.h"
#include "cli/migrate/report.h"

namespace shoal::cli::migrate {
namespace {

// A node with less free space than this reports that its disk is full.
constexpr uint64_t kSpareBytes = uint64_t{512} << 20;

}  // namespace

VolumesByHost volumes_of(const Situation& situation, const Group& services) {
  VolumesByHost volumes;
  for (const Host& host : situation.hosts) {
    for (const Service* service : services) {
      std::set<std::string> names = situation.volumes_on(*service, host.swarm_node);
      if (!names.empty()) volumes[&host].merge(names);
    }
  }
  return volumes;
}

Status VolumeCopies::prepare(const VolumesByHost& volumes) {
  measured_ = SHOAL_TRY(migration_.run_steps(steps_for("measure-volumes", volumes)));
  for (const auto& [host, measured] : measured_) {
    uint64_t needed = 0;
    for (const auto& size : members_at(measured, "Sizes")) needed += number_at(size.second, "");
    if (needed == 0 || needed + kSpareBytes <= number_at(measured, "Free")) continue;
    return resource_exhausted(
        "the volumes on " + host->name + " need " + rough_size(needed + kSpareBytes) + " under " +
        text_at(back_ ? host->docker : host->shoal, "RootDir") + ", but only " +
        rough_size(number_at(measured, "Free")) + " are free");
  }
  if (!back_) SHOAL_TRY(migration_.run_steps(steps_for("declare-volumes", volumes)));
  return ok_status();
}

std::vector<std::string> VolumeCopies::described(const VolumesByHost& volumes) const {
  std::vector<std::string> phrases;
  for (const auto& [host, names] : volumes) {
    for (const auto& [name, size] : members_at(measured_.at(host), "Sizes")) {
      if (!names.contains(name)) continue;
      phrases.push_back(name + " on " + host->name + " (" + rough_size(number_at(size, "")) + ")");
    }
  }
  return phrases;
}

Status VolumeCopies::copy(const VolumesByHost& volumes) {
  for (const std::string& phrase : described(volumes)) say("Copying volume " + phrase);
  const Outputs outputs = SHOAL_TRY(
      migration_.run_steps(steps_for(back_ ? "return-volumes" : "take-volumes", volumes)));
  for (const auto& [host, output] : outputs) {
    for (const std::string& note : texts_at(output, "Notes")) say("  " + host->name + ": " + note);
  }
  return ok_status();
}

Steps VolumeCopies::steps_for(const char* name, const VolumesByHost& volumes) const {
  Steps steps;
  for (const auto& [host, names] : volumes) {
    steps[host] = step_named(name, {{"Volumes", array_of(names)}, {"Back", back_}});
  }
  return steps;
}

}  // namespace shoal::cli::migrate
