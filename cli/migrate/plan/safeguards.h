// The checks that every command makes before it stops or removes a service. Each returns refusals
// as whole sentences, which name the flag with which the operator can overrule them.
#pragma once

#include <string>
#include <vector>

#include "cli/migrate/plan/situation.h"

namespace shoal::cli::migrate {

// Returns kInvalidArgument if a flag names nothing that it could apply to.
Status check_choices(const Situation& situation);

// Returns whether some of the services may have left a local volume on any node.
bool may_have_volumes(const Situation& situation, const Group& services);
// Covers the Swarm's nodes that could not be examined.
std::vector<std::string> check_silent_nodes(const Situation& situation);
// Covers the nodes that only Shoal has, where a moved service may have written.
std::vector<std::string> check_outsiders(const Situation& situation, const Group& services);

// The service starts with empty anonymous volumes on the other side.
// `side` is a name of copies.h.
std::vector<std::string> check_anonymous_data(const Situation& situation,
                                              const std::string& service, const char* side);

// Returns the name of a secret or config for --use-docker and --use-shoal.
std::string choice_name(const FileKind& kind, const Value& file);
// Returns the refusal for a secret or config whose content differs in Shoal.
std::string content_differs(const FileKind& kind, const Value& file, bool back);

}  // namespace shoal::cli::migrate
