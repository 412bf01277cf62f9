// The definitions that the BPF programs (programs.c) share with their loader. This file is valid C
// and C++. Nothing here is stored: a daemon replaces the programs and maps of its predecessor.
#pragma once

#include <linux/types.h>

// A program reads each of its parameters with one 64-bit load instruction. The upper half of the
// constant is this tag, and the lower half is the parameter's number. The loader puts the value in.
#define SHOAL_FAST_PARAMETER_TAG 0x5a0a1f00

enum FastParameter {
  kFastFlowsMap,
  kFastPortsMap,
  kFastLocalAddress,   // in network byte order
  kFastUdpPort,        // in network byte order
  kFastUnderlayIndex,  // in the host's namespace
  kFastVni,            // the second word of the VXLAN header
  kFastTransitIndex,   // in the overlay's namespace
  kFastParameterCount
};

struct FastPortKey {
  __be32 vni;
  __u16 mac[3];
  __u16 zero;
};

struct FastPort {
  __u32 port_index;     // in the overlay's namespace
  __u32 transit_index;  // in the host's namespace
};

struct FastFlowKey {
  __be32 vni;
  __u16 local_mac[3], remote_mac[3];
  __be32 local_ip, remote_ip;
  __be16 local_port, remote_port;
};

struct FastFlow {
  __u64 socket;         // the cookie of the endpoint's socket
  __u64 send_until;     // in nanoseconds of the monotonic clock
  __u64 receive_until;  // likewise
  __u64 normal_until;   // Until then, received packets take the normal path.
  // The remaining fields describe what the normal path did with this flow's packets.
  __u32 max_size;  // the largest inner IP packet during the current lease
  __u32 mark;
  __be32 vtep;
  __be16 source_port;
  __u8 tos, ttl;
};
