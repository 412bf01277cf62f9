// Adds the flags of a table of settings to a command.
#pragma once

#include <CLI/CLI.hpp>
#include <span>

#include "model/settings/setting.h"

namespace shoal::cli {

// Adds the flags that the rows have in `flags.scope`. `flags` receives the values as typed, and
// must live as long as `app`.
void add_setting_flags(CLI::App* app, std::span<const settings::Setting> rows,
                       settings::TypedFlags& flags);

}  // namespace shoal::cli
