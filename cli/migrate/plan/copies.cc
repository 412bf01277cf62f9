#include "cli/migrate/plan/copies.h"

#include <algorithm>

#include "api/view/container_view.h"
#include "base/types/format.h"

namespace shoal::cli::migrate {
namespace {

constexpr uint64_t kSpareInodes = 1000;

const char* source_side(bool back) { return back ? kShoalSide : kDockerSide; }

// Returns why only the operator can choose between the copies, or an empty string. A container can
// write at any time, and a database does so when it stops.
std::string dispute_about(const Value& facts, bool back) {
  const std::string newest = text_at(facts, "Newest");
  if (!back && text_at(facts, "State").empty() && !at(facts, kShoalSide).is_null()) {
    return "Shoal already has a volume of this name.";
  }
  if (newest == kBothSides) return "Docker's copy and Shoal's copy have both changed.";
  if (newest == kDockerSide && flag_at(facts, "Shoal.InUse")) {
    return "Docker's copy is newer, but a container uses Shoal's, so both may have new data.";
  }
  if (newest == kShoalSide && flag_at(facts, "Docker.InUse")) {
    return "Shoal's copy is newer, but a container uses Docker's, so both may have new data.";
  }
  return "";
}

std::string how_to_choose(const Host& host, const std::string& name, bool back) {
  const Value& facts = host.volume(name);
  const std::string item = name + "@" + host.name;
  const std::string own = text_at(facts, "Shoal.Path");
  std::string text;
  if (!at(facts, kDockerSide).is_null()) {
    text = " Compare " + text_at(facts, "Docker.Path") + " with " + own + ".";
  }
  text += " Choose with `--use-docker " + item + "` or `--use-shoal " + item +
          "`. The other copy is kept as a new volume.";
  if (back || !text_at(facts, "State").empty()) return text;
  return text + " If you do not need the files in " + own + ", run `shoal volume rm " + name +
         "` on " + host.name + ".";
}

}  // namespace

const char* newest_side(CopyCondition docker, CopyCondition shoal) {
  using Is = CopyCondition;
  if (docker <= Is::kEmpty || shoal <= Is::kEmpty) {
    if (docker == shoal) return kNeitherSide;
    return docker > shoal ? kDockerSide : kShoalSide;
  }
  if (docker == Is::kUnrelated || shoal == Is::kUnrelated) return kBothSides;
  if (docker == Is::kChanged) return shoal == Is::kChanged ? kBothSides : kDockerSide;
  return shoal == Is::kChanged ? kShoalSide : kNeitherSide;
}

bool needs_copy(std::string_view winner, std::string_view state, bool back) {
  return winner == source_side(back) ||
         (winner == kNeitherSide && state == (back ? "moved" : "copying"));
}

VolumePlan plan_volume(const Situation& situation, const Host& host, const std::string& name,
                       bool back) {
  const Value& facts = host.volume(name);
  VolumePlan plan;
  std::string winner = text_at(facts, "Newest");
  if (const std::string dispute = dispute_about(facts, back); !dispute.empty()) {
    const std::string item = name + "@" + host.name;
    if (situation.choices.use_docker.contains(item)) plan.chosen = kDockerSide;
    if (situation.choices.use_shoal.contains(item)) plan.chosen = kShoalSide;
    if (plan.chosen.empty()) return {.refusal = dispute + how_to_choose(host, name, back)};
    winner = plan.chosen;
  }
  const Value& source = at(facts, source_side(back));
  const std::string destination = source_side(!back);
  plan.copies = !source.is_null() && needs_copy(winner, text_at(facts, "State"), back);
  std::string problem = text_at(facts, "Problem");
  if (plan.copies || !plan.chosen.empty()) {
    problem = text_at(source, "Problem");
    if (problem.empty()) problem = text_at(facts, destination + ".Problem");
    if (winner != destination && flag_at(facts, destination + ".InUse")) {
      problem = "a container uses " + destination + "'s copy. Stop it first";
    }
  }
  if (!problem.empty()) plan.refusal = "It cannot be copied: " + problem + ".";
  return plan;
}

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

std::vector<std::string> check_space(const Situation& situation, const VolumesByHost& volumes,
                                     bool back) {
  std::vector<std::string> sentences;
  for (const auto& [host, names] : volumes) {
    const Value& space = at(at(host->facts, "Free"), source_side(!back));
    uint64_t bytes = 0, inodes = 0;
    uint64_t free_bytes = number_at(space, "Bytes"), free_inodes = number_at(space, "Inodes");
    for (const std::string& name : names) {
      if (!plan_volume(situation, *host, name, back).copies) continue;
      const Value& source = at(host->volume(name), source_side(back));
      const Value& destination = at(host->volume(name), source_side(!back));
      bytes += number_at(source, "Bytes");
      inodes += number_at(source, "Inodes");
      free_bytes += number_at(destination, "PartialBytes");
      free_inodes += number_at(destination, "PartialInodes");
    }
    std::string needed, available;
    if (bytes != 0 && bytes + kSpareBytes > free_bytes) {
      needed = rough_size(bytes + kSpareBytes);
      available = rough_size(free_bytes);
    } else if (inodes != 0 && inodes + kSpareInodes > free_inodes) {
      needed = std::to_string(inodes + kSpareInodes) + " inodes";
      available = std::to_string(free_inodes);
    } else {
      continue;
    }
    sentences.push_back(format("The volumes on {} need {} under {}, but only {} are free.",
                               host->name, needed,
                               text_at(back ? host->docker : host->shoal, "RootDir"), available));
  }
  return sentences;
}

std::vector<std::string> describe_copies(const Situation& situation, const VolumesByHost& volumes,
                                         bool back) {
  std::vector<std::string> phrases;
  for (const auto& [host, names] : volumes) {
    for (const std::string& name : names) {
      if (!plan_volume(situation, *host, name, back).copies) continue;
      const uint64_t bytes = number_at(at(host->volume(name), source_side(back)), "Bytes");
      phrases.push_back(name + " on " + host->name + " (" + rough_size(bytes) + ")");
    }
  }
  return phrases;
}

bool same_definition(const Value& one, const Value& other) {
  const std::string driver = text_at(one, "Driver");
  if (driver != text_at(other, "Driver")) return false;
  const Value::Object& options = members_at(one, "Options");
  return driver != "local" ||
         (options.size() == members_at(other, "Options").size() &&
          std::ranges::all_of(options, [&other](const auto& option) {
            return entry_at(other, "Options", option.first) == option.second.text();
          }));
}

}  // namespace shoal::cli::migrate
