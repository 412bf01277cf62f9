// Finds the new services that another project already runs from the same directory on the same
// writable files. A project gets another name from -p, from its file or from a renamed directory,
// and would then start a second server on the data of the first. Pure.
#pragma once

#include <string>

#include "cli/deploy/plan/plan.h"
#include "model/data_ties.h"

namespace shoal::cli::deploy {

using manager::kDirectoryLabel;

struct ProjectDirectory {
  std::string path;
  std::string identity;  // It survives a rename, and has no colon.
};

void label_with_directory(Stack& stack, const Facts& facts, const ProjectDirectory& directory);

// Returns the input of the step "find-writers" for this node, or null if that step is not needed.
Value question_about_writers(const Stack& stack, const Facts& facts,
                             const ProjectDirectory& directory);

// Adds a risk for each second server. `writers` come from that step.
void find_second_servers(Plan& plan, const Facts& facts, const ProjectDirectory& directory,
                         const Value::Array& writers);

}  // namespace shoal::cli::deploy
