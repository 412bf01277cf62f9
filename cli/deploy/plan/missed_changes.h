// Warns of what a deployment does not do, although the user may expect it. Pure.
#pragma once

#include "cli/deploy/plan/stack.h"

namespace shoal::cli::deploy {

// Returns whether `path` may be what the service's bind `source` was called before the project's
// directory was renamed.
bool may_be_former_path(const Value& spec, const std::string& source, const std::string& path);

// These two take a service of the stack that is already deployed.
// Names the volumes and directories to which it has written, and that no service mounts any more.
void warn_of_left_storage(Stack& stack, const Facts& facts, const Service& service);
// Names the bound files that have changed since its tasks started. Call it if those tasks stay.
void warn_of_unread_files(Stack& stack, const Facts& facts, const Service& service);

}  // namespace shoal::cli::deploy
