// The flags that `init`, `join`, `restore` and `update` share.
#pragma once

#include <CLI/CLI.hpp>

#include "cli/commands/invocation.h"

namespace shoal::cli {

void add_addresses(CLI::App* app, AddressFlags& flags);
void add_heartbeat(CLI::App* app, uint32_t& milliseconds);
void add_encrypt_by_default(CLI::App* app, std::optional<bool>& choice);

}  // namespace shoal::cli
