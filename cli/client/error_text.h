// Adds the next step to the errors that any command can have. Pure.
#pragma once

#include <string>

#include "cli/commands/invocation.h"

namespace shoal::cli {

std::string error_text(const Invocation& invocation, const Error& error);

}  // namespace shoal::cli
