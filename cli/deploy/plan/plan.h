// Plan: what a deployment changes on the cluster. It names a variable, a label or a secret that
// changes, but never shows its value. Pure.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "cli/deploy/plan/stack.h"

namespace shoal::cli::deploy {

enum class Action {
  kKeep,
  kCreate,
  kUpdate,
  kRecreate,  // The mode of a service cannot change.
};

// These entries of ServiceStep::changes replace tasks without changing a setting.
inline constexpr char kAnotherAttempt[] = "another attempt";
inline constexpr char kRestartAfter[] = "restart after ";
inline constexpr char kEditedFile[] = "edited ";

struct ServiceStep {
  Action action = Action::kKeep;
  std::vector<std::string> changes;
  bool force = false;  // The tasks are replaced although their settings may be the same.
  bool start = false;  // The service is stopped, or a task has ended and is not restarted.
  // Only a rollback sets the next two members.
  bool stays_stopped = false;  // The service gets its spec, and no task.
  bool relabels = false;       // Only the label of its release changes.
};

// An object of the stack that the project no longer has.
struct Orphan {
  std::string noun;
  std::string name;
  std::string id;
  bool goes_first = false;  // A service of the project needs its port or its data.
};

struct VolumeCopy {
  DockerVolume volume;
  std::string host;
  uint64_t bytes = 0;
  Value labels;
};

// The project's containers that one dockerd would start again at boot, on their old data.
struct DockerRestarts {
  std::string node;
  std::string host;
  std::vector<std::string> names;
};

// A danger to data, which the user must confirm.
struct DataRisk {
  std::string cause;
  std::string remedy;
  std::string consequence;  // It continues "This deployment".
};

struct Plan {
  Stack stack;
  std::map<std::string, ServiceStep> services;  // by key
  std::map<std::string, std::string> images;    // Image::pending, by the image's name
  std::map<FileName, Action> files;
  std::vector<Orphan> orphans;
  bool prunes = false;
  bool returns = false;  // It is the plan of a rollback.
  // Each entry names a service, and the policy that it would lose.
  std::vector<std::string> lost_policies;
  std::vector<VolumeCopy> copies;
  std::vector<DockerRestarts> docker_restarts{};
  std::vector<DataRisk> risks;
};

// `disabled` has the names of the project's services whose profiles are off. They are no orphans.
// The plan's refusals are added to those of the stack.
Plan make_plan(Stack stack, const Facts& facts, const std::set<std::string>& disabled, bool prune);

// With `all_decisions`, the text also has those of the services that do not change.
std::string plan_text(const Plan& plan, bool all_decisions);

}  // namespace shoal::cli::deploy
