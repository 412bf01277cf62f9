// Keeps a manual rollback from bringing back a secret that was replaced, and may have leaked. Pure.
#pragma once

#include <string>
#include <vector>

#include "base/types/result.h"
#include "manager/store/store.h"

namespace shoal::manager::control {

struct RollbackChoice {
  ServiceSpec spec;
  bool to_earlier = false;  // `spec` comes from Service::earlier.
  std::vector<std::string> warnings{};
};

// Returns the rollback's target, which must exist, with the service's present secrets. An update of
// a secret is no release, so after one the rollback undoes the release before it. kConflict if only
// secrets would change.
Result<RollbackChoice> rollback_with_secrets(const Store& store, const Service& service,
                                             bool to_earlier);

}  // namespace shoal::manager::control
