// What the commands of `shoal migrate` share: the two clusters, and a way to run steps on the
// hosts.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "cli/commands/migrate_parse.h"
#include "cli/migrate/fleet.h"

namespace shoal::cli::migrate {

using Outputs = std::map<const Host*, Value>;

class Migration {
 public:
  Migration(Fleet& fleet, const MigrateCommand& command) : fleet_(fleet), command_(command) {}

  // Looks at the stacks that the command names, and checks its flags.
  Status open();
  // Replaces the situation and the scope, so earlier pointers into them become invalid. A prompt or
  // a copy can take hours, so each command looks again just before it stops or removes anything.
  Status look(const std::vector<std::string>& names);
  Status reread_shoal();

  // Prints the steps' notes, and fails if any step has failed.
  Result<Outputs> run_steps(const Steps& steps);
  Result<Value> run_step_on(const Host& host, const Value& step);
  Steps on_every_host(const Value& step) const;

  // Waits until no container of the services runs or starts in Swarm, or exists in Shoal.
  Status wait_until_stopped(const Group& services, bool in_shoal);
  // Some warnings appear only after a node's first task has started. Returns kConflict for one that
  // keeps tasks from working.
  Status check_health();
  // Returns kInternal, so that the exit code is 1, unless the user agrees or has passed --yes.
  Status confirm(const std::string& warning) const;

  Fleet& fleet() { return fleet_; }
  const MigrateCommand& command() const { return command_; }
  Engine& swarm() { return fleet_.swarm(); }
  Engine& shoal() { return fleet_.shoal(); }
  const Situation& situation() const { return situation_; }
  const Scope& scope() const { return scope_; }
  // Not for `check`.
  const Cluster& target() const { return *situation_.shoal; }

 private:
  Fleet& fleet_;
  const MigrateCommand& command_;
  Situation situation_;
  Scope scope_;
};

// In run.cc, rollback.cc and finish.cc.
Status run_migration(Migration& migration);
Status roll_back_migration(Migration& migration);
Status finish_migration(Migration& migration);

}  // namespace shoal::cli::migrate
