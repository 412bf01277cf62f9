// Declares `shoal migrate`.
#pragma once

#include <string>
#include <vector>

namespace CLI {
class App;
}

namespace shoal::cli {

struct Invocation;

struct MigrateCommand {
  enum class Action { kCheck, kRun, kRollback, kFinish, kStep };
  Action action = Action::kCheck;
  std::vector<std::string> names;  // stacks, or services outside any stack; empty for all
  bool yes = false;
  bool with_registry_auth = false;
  // The operator's answers to refusals (cli/migrate/plan/situation.h).
  std::vector<std::string> give_up;
  std::vector<std::string> use_docker;
  std::vector<std::string> use_shoal;
  std::vector<std::string> discard_anonymous;

  // The arguments of `step`, which only the daemon runs.
  std::string dockerd_socket;
  std::string shoal_socket;
  std::string directory;
  std::string input;
};

void add_migrate_commands(CLI::App& root, Invocation& invocation);

}  // namespace shoal::cli
