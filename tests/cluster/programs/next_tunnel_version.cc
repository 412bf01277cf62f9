// Takes the place of vxlan/crypt/version.cc in a shoal-dataplane of the next version.
#include "vxlan/crypt/packet.h"

uint8_t shoal::vxlan::newest_tunnel_version() { return kOldestTunnelVersion + 1; }
