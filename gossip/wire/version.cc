// This function has its own file so that tests can link a daemon of a later version.
#include "gossip/wire/guard.h"

namespace shoal::gossip {

uint8_t newest_version() { return kBaseVersion; }

}  // namespace shoal::gossip
