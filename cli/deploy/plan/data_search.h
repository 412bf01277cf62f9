// Finds the node on which a service gets the data of one volume or bind. Pure.
//
// The managers' records come first, and then whatever the nodes have. A service leaves the node
// with its data only for a current copy, or after a release. Otherwise the draft gets a refusal.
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
