// `shoal migrate step`: one node's part of a migration, which its daemon runs for a manager.
//
// The input is a JSON object whose member Step names a row of the table in step.cc. The output is
// an object too. It has the member Error if the step has failed, and may have Notes for the user.
// Every step can be repeated.
#pragma once

#include <string>

#include "base/types/result.h"
#include "cli/commands/migrate_parse.h"
#include "cli/migrate/engine.h"

namespace shoal::cli::migrate {

Result<std::string> run_step(const MigrateCommand& command);
Result<Value> perform_step(const MigrateCommand& command, Engine& docker, Engine& shoal,
                           const Value& input);

}  // namespace shoal::cli::migrate
