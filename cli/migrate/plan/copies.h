// Decides which of a volume's two copies on one host counts, and what a command does about it.
//
// The sides are named as in the hosts' reports (node/examine.h). `back` means from Shoal to Docker.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "cli/migrate/plan/situation.h"

namespace shoal::cli::migrate {

inline constexpr char kDockerSide[] = "Docker";
inline constexpr char kShoalSide[] = "Shoal";
inline constexpr char kNeitherSide[] = "Neither";
inline constexpr char kBothSides[] = "Both";

// A node with less free space than this reports that its disk is full.
inline constexpr uint64_t kSpareBytes = uint64_t{512} << 20;

// The condition of one copy, compared with the time at which both were equal.
enum class CopyCondition {
  kAbsent,
  kEmpty,
  kUnchanged,
  kChanged,
  kUnrelated,  // It has files, but was never copied, or was removed and created again.
};

// Returns the side that has data which the other lacks.
const char* newest_side(CopyCondition docker, CopyCondition shoal);
// Returns whether an existing source must be copied. node/volume_records.h describes `state`.
bool needs_copy(std::string_view winner, std::string_view state, bool back);

struct VolumePlan {
  bool copies = false;
  std::string chosen;   // the side that the operator has chosen, if a choice was needed
  std::string refusal;  // whole sentences
};
VolumePlan plan_volume(const Situation& situation, const Host& host, const std::string& name,
                       bool back);

using VolumesByHost = std::map<const Host*, std::set<std::string>>;

// Includes the volumes that a host lacks now, because a task may create them there.
VolumesByHost volumes_of(const Situation& situation, const Group& services);
// Returns a sentence for each host that lacks the bytes or inodes for its copies.
std::vector<std::string> check_space(const Situation& situation, const VolumesByHost& volumes,
                                     bool back);
// Returns phrases such as "shop_data on h3 (42MB)" for the volumes that will be copied.
std::vector<std::string> describe_copies(const Situation& situation, const VolumesByHost& volumes,
                                         bool back);

// Returns whether two volumes have the same driver and, with the local one, the same options.
bool same_definition(const Value& one, const Value& other);

}  // namespace shoal::cli::migrate
