// `shoal migrate step`: one node's part of a migration, which its daemon runs for a manager.
//
// The input is a JSON object whose member Step names a row of the table in step.cc. The output is
// an object too, and has the member Error if the step has failed. Every step can be repeated.
#pragma once

#include <string>

#include "base/types/result.h"
#include "cli/commands/migrate_parse.h"

namespace shoal::cli::migrate {

Result<std::string> run_step(const MigrateCommand& command);

}  // namespace shoal::cli::migrate
