// Decides what `shoal service rollback --earlier` returns to. Pure.
#pragma once

#include <optional>

#include "model/command.h"

namespace shoal::manager {

// Returns Service::earlier for the time after `op` has given the service the spec `next`. With
// `skips_secrets`, new versions of secrets are no release, so the release before them is kept.
std::optional<ServiceSpec> earlier_spec_after(const Service& before, const UpdateService& op,
                                              const ServiceSpec& next, bool skips_secrets = false);

// Fails if the service lacks the spec that a rollback asks for.
Status check_rollback_target(const Service& service, bool to_earlier);

}  // namespace shoal::manager
