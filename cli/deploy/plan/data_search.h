// Finds the node on which a service gets the data of one volume or bind. Pure.
//
// The managers decide where a slot starts. This search only keeps a project's constraints in line
// with their records, and refuses early what they would make wait. Without a record, it also finds
// what they cannot: binds, empty volumes, and the volumes of Docker. It never chooses between
// copies.
#pragma once

#include <functional>
#include <string>

#include "cli/deploy/plan/data_facts.h"

namespace shoal::cli::deploy {

inline constexpr char kChooseNode[] = "add node.hostname==NAME to deploy.placement.constraints";

// Returns whether the file's constraints allow the node with this ID.
using AllowsNode = std::function<bool(const std::string&)>;

struct DataLocation {
  std::string node;       // It is empty if the storage is new, or after a refusal.
  bool recorded = false;  // The project has already used the storage there.
};

DataLocation locate_volume(Draft& draft, const LocalVolume& volume, const AllowsNode& allows);
DataLocation locate_bind(Draft& draft, const std::string& path, const AllowsNode& allows);

// Refuses a bind that would be created empty on one of `nodes`, although its files are elsewhere.
void check_bind_exists(Draft& draft, const std::string& path, std::vector<std::string> nodes);

}  // namespace shoal::cli::deploy
