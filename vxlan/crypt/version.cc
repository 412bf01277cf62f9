// This function has its own file so that tests can link a daemon of a later version.
#include "vxlan/crypt/packet.h"

namespace shoal::vxlan {

uint8_t newest_tunnel_version() { return kOldestTunnelVersion; }

}  // namespace shoal::vxlan
