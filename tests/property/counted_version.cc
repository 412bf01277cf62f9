// The counted store links this instead of model/version.cc, which needs the rest of the model.
#include "model/command.h"

namespace shoal::manager {

uint32_t state_version() { return kRecoveryVersion; }

}  // namespace shoal::manager
