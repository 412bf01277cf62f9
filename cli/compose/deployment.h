// Deployment: the services of a deployed project, in Compose's terms. Pure.
#pragma once

#include <map>
#include <set>

#include "cli/compose/arguments.h"
#include "cli/deploy/plan/facts.h"
#include "model/project_services.h"
#include "model/releases.h"
#include "model/services.h"

namespace shoal::cli::compose {

using deploy::at;
using deploy::entry_at;
using deploy::flag_at;
using deploy::items_at;
using deploy::members_at;
using deploy::Observation;
using deploy::put;
using deploy::put_entry;
using deploy::text_at;
using gotemplate::Value;
using manager::kServiceKeyLabel;
using manager::TaskState;
using Names = std::set<std::string>;

inline constexpr char kOneOffLabel[] = "com.docker.compose.oneoff";

struct Deployment {
  deploy::Project project;  // Its model is null if Compose cannot read the files.
  std::map<std::string, Observation> services;     // by their keys in the file
  std::string self;                                // this node's ID
  Names down_nodes;                                // IDs
  Value::Array containers;                         // that `compose up` runs on this node
  Value::Array task_containers;                    // on this node
  manager::ProjectHistory history{};               // It is empty if the managers keep none.
  std::vector<services::SlotHome> homes{};         // Only `run` reads these two.
  std::map<std::string, std::string> hostnames{};  // by node ID

  // No keys stand for all services.
  Result<Names> select(const Words& keys) const;
  Names with_dependencies(Names keys) const;
  // Adds the services that depend on these with `restart: true`.
  Names with_restarted_dependents(Names keys) const;
  // Each group comes after the groups that it depends on.
  std::vector<Names> in_order(const Names& keys) const;
  const Value& dependencies(const std::string& key) const;
};

// Returns the service's project, or "" unless `shoal deploy` has created the service.
std::string deployed_project(const services::ServiceSpec& spec);
std::string key_in_project(const services::ServiceSpec& spec);

inline TaskState task_state(const control::ListedTask& task) {
  return static_cast<TaskState>(task.task().status().state());
}
inline bool is_to_run(const control::ListedTask& task) {
  return static_cast<TaskState>(task.task().desired()) <= TaskState::kRunning;
}
inline bool has_process(const control::ListedTask& task) {
  return task_state(task) == TaskState::kStarting || task_state(task) == TaskState::kRunning;
}
bool waits_for_storage(const control::ListedTask& task);
// Returns the tasks of each replica, the newest first.
std::vector<std::vector<const control::ListedTask*>> replicas_of(const Observation& seen);
// Returns the first of these tasks that was ever started, or null.
const control::ListedTask* last_started(const std::vector<const control::ListedTask*>& tasks);

// Returns the rows of `ps`. Only `all` includes the replicas that have ended.
Value::Array replica_rows(const Deployment& deployment, const std::string& key, bool all,
                          WallTime now);

}  // namespace shoal::cli::compose
