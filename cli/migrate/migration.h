// What the commands of `shoal migrate` share: the two clusters, and a way to run steps on the
// hosts.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "cli/client/client.h"
#include "cli/commands/migrate_parse.h"
#include "cli/migrate/engine.h"
#include "cli/migrate/plan/situation.h"

namespace shoal::cli::migrate {

// The input of one step for each host (node/step.h).
using Steps = std::map<const Host*, Value>;
using Outputs = std::map<const Host*, Value>;

Value step_named(const char* name, Value::Object members = {});

class Migration {
 public:
  Migration(Client& client, const MigrateCommand& command);

  // Reads both clusters and surveys the hosts. Only `check` can do without Shoal.
  Status open();
  Status reread_shoal();

  // The steps run side by side. This waits for all of them, and gives each one's result.
  std::map<const Host*, Result<Value>> try_steps(const Steps& steps);
  Result<Outputs> run_steps(const Steps& steps);
  Result<Value> run_step_on(const Host& host, const Value& step);
  Steps on_every_host(const Value& step) const;

  // Waits until no container of the services runs in Swarm, or exists in Shoal.
  Status wait_until_stopped(const Group& services, bool in_shoal);
  // Some warnings appear only after a node's first task has started. Returns kConflict for one that
  // keeps tasks from working.
  Status check_health();
  // Returns kInternal, so that the exit code is 1, unless the user agrees or has passed --yes.
  Status confirm(const std::string& warning) const;

  Client& client() { return client_; }
  const MigrateCommand& command() const { return command_; }
  Engine& swarm() { return *swarm_; }
  Engine& shoal() { return *shoal_; }
  const Situation& situation() const { return situation_; }
  const Scope& scope() const { return scope_; }
  // Not for `check`.
  const Cluster& target() const { return *situation_.shoal; }

 private:
  Status check_is_swarm_manager();
  Status survey_hosts();
  Status survey_this_host();
  void note_unseen_nodes();

  Client& client_;
  const MigrateCommand& command_;
  std::unique_ptr<Engine> swarm_;
  std::unique_ptr<Engine> shoal_;
  Situation situation_;
  Scope scope_;
};

// Prints text with several lines at once.
void print_now(const std::string& text);

// In run.cc, rollback.cc and finish.cc.
Status run_migration(Migration& migration);
Status roll_back_migration(Migration& migration);
Status finish_migration(Migration& migration);

}  // namespace shoal::cli::migrate
