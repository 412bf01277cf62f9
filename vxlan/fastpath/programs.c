// The tc programs of the fast path. docs/adr/0019-the-ebpf-fast-path.md explains the design.
//
//     sending     port: encapsulate -> transit pair -> host's end: transmit -> underlay
//     receiving   underlay: decapsulate -> transit pair -> overlay's end: deliver -> endpoint
//
// These programs decide no policy. A TCP connection may use them in one direction only for a short
// lease after one of its packets has passed the whole normal path in that direction. confirm_sent
// and confirm_received grant the leases at the far ends of the normal path.
//
// TC_ACT_UNSPEC leaves a packet to the normal path. No helper here is restricted to GPL programs.
#include <linux/bpf.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <linux/in.h>
#include <linux/ip.h>
#include <linux/pkt_cls.h>
#include <linux/udp.h>

#include "vxlan/fastpath/layout.h"

// NOLINTBEGIN(bugprone-macro-parentheses,performance-no-int-to-ptr)
#define PROGRAM(name) __attribute__((section("tc/" #name), used)) int name(struct __sk_buff* skb)
#define INLINE static inline __attribute__((always_inline))
#define PARAMETER(number)                                                                    \
  ({                                                                                         \
    __u64 value;                                                                             \
    asm("%0 = %1 ll" : "=r"(value) : "i"((__u64)SHOAL_FAST_PARAMETER_TAG << 32 | (number))); \
    value;                                                                                   \
  })
#define MAP(number) ((void*)PARAMETER(number))
// The programs are compiled for little-endian hosts only.
#define BE16(value) __builtin_bswap16(value)

#define HELPER(result, name, ...) static result (*const name)(__VA_ARGS__) = (void*)BPF_FUNC_##name
HELPER(void*, map_lookup_elem, void*, const void*);
HELPER(long, map_update_elem, void*, const void*, const void*, __u64);
HELPER(__u64, ktime_get_coarse_ns, void);
HELPER(__u64, get_socket_cookie, void*);
HELPER(long, skb_load_bytes, const void*, __u32, void*, __u32);
HELPER(long, skb_store_bytes, void*, __u32, const void*, __u32, __u64);
HELPER(long, skb_adjust_room, void*, __s32, __u32, __u64);
HELPER(long, skb_change_type, void*, __u32);
HELPER(long, csum_level, void*, __u64);
HELPER(__s64, csum_update, void*, __u32);
HELPER(int, redirect_peer, __u32, __u64);
HELPER(int, redirect_neigh, __u32, void*, int, __u64);
// NOLINTEND(bugprone-macro-parentheses,performance-no-int-to-ptr)

// This bounds how long a flow can outlive a change of a route, an FDB entry or a firewall rule. It
// is below TCP's smallest retransmission timeout, so a stalled connection resumes on the normal
// path.
#define LEASE_NS 100000000ULL

enum {
  kOverhead = 50,  // the outer Ethernet, IPv4, UDP and VXLAN headers
  kMaxIpLength = 0xffff,
  kDontFragment = 0x4000,
  kVxlanFlags = 0x08,  // the first word of the header, as a little-endian host reads it
  kEcnMask = 3,
  kEcnEct0 = 2,
  kEcnCongested = 3,
  kTcpFin = 0x01,
  kTcpSyn = 0x02,
  kTcpRst = 0x04,
  kTcpAck = 0x10,
};

// The padding aligns the IP header that follows.
struct Ethernet {
  __u16 padding;
  __u16 destination[3], source[3];
  __be16 type;
};

struct Inner {
  struct Ethernet ethernet;
  struct iphdr ip;
  __be16 source_port, destination_port;
  __be32 sequence, acknowledgement;
  __u8 data_offset, flags;
  __be16 window;
};

struct Outer {
  struct Ethernet ethernet;
  union {
    struct iphdr ip;
    __u16 ip_words[10];
  };
  struct udphdr udp;
  __u32 flags;
  __be32 vni;
};

INLINE int is_whole_ipv4(const struct Ethernet* ethernet, const struct iphdr* ip, __u32 length) {
  return ethernet->type == BE16(ETH_P_IP) && ip->version == 4 && ip->ihl == 5 &&
         (ip->frag_off & ~BE16(kDontFragment)) == 0 && BE16(ip->tot_len) + ETH_HLEN == length;
}

// Returns true for a plain TCP segment that neither opens nor closes a connection.
INLINE int read_inner(struct __sk_buff* skb, __u32 offset, struct Inner* inner) {
  const __u32 size = sizeof *inner - sizeof inner->ethernet.padding;
  return !skb->vlan_present &&
         skb_load_bytes(skb, offset, inner->ethernet.destination, size) == 0 &&
         is_whole_ipv4(&inner->ethernet, &inner->ip, skb->len - offset) &&
         inner->ip.protocol == IPPROTO_TCP &&
         (inner->flags & (kTcpFin | kTcpSyn | kTcpRst | kTcpAck)) == kTcpAck;
}

// Returns true for a plain VXLAN packet to the data path port.
INLINE int read_outer(struct __sk_buff* skb, struct Outer* outer) {
  return skb_load_bytes(skb, 0, outer->ethernet.destination, kOverhead) == 0 &&
         outer->ip.protocol == IPPROTO_UDP && outer->udp.dest == (__be16)PARAMETER(kFastUdpPort) &&
         is_whole_ipv4(&outer->ethernet, &outer->ip, skb->len) && outer->flags == kVxlanFlags &&
         BE16(outer->udp.len) + sizeof outer->ip == BE16(outer->ip.tot_len);
}

// Returns 0 for a header with a correct checksum.
INLINE __u16 ip_checksum(const struct Outer* outer) {
  __u32 sum = 0;
#pragma unroll
  for (int i = 0; i < 10; ++i) sum += outer->ip_words[i];
  sum = (sum & 0xffff) + (sum >> 16);
  return ~(sum + (sum >> 16));
}

INLINE void copy_mac(__u16* to, const __u16* from) {
  to[0] = from[0];
  to[1] = from[1];
  to[2] = from[2];
}

INLINE struct FastPort* find_port(__be32 vni, const __u16* mac) {
  struct FastPortKey key = {.vni = vni};
  copy_mac(key.mac, mac);
  return map_lookup_elem(MAP(kFastPortsMap), &key);
}

INLINE void key_of_sent(__be32 vni, const struct Inner* inner, struct FastFlowKey* key) {
  key->vni = vni;
  copy_mac(key->local_mac, inner->ethernet.source);
  copy_mac(key->remote_mac, inner->ethernet.destination);
  key->local_ip = inner->ip.saddr;
  key->remote_ip = inner->ip.daddr;
  key->local_port = inner->source_port;
  key->remote_port = inner->destination_port;
}

INLINE struct FastFlow* find_received_flow(__be32 vni, const struct Inner* inner) {
  struct FastFlowKey key = {.vni = vni,
                            .local_ip = inner->ip.daddr,
                            .remote_ip = inner->ip.saddr,
                            .local_port = inner->destination_port,
                            .remote_port = inner->source_port};
  copy_mac(key.local_mac, inner->ethernet.destination);
  copy_mac(key.remote_mac, inner->ethernet.source);
  return map_lookup_elem(MAP(kFastFlowsMap), &key);
}

// Returns the size of the inner IP packets on the wire, after segmentation.
INLINE __u32 wire_size(const struct __sk_buff* skb, const struct Inner* inner) {
  if (skb->gso_size == 0) return BE16(inner->ip.tot_len);
  return sizeof inner->ip + (inner->data_offset >> 4) * 4UL + skb->gso_size;
}

INLINE int add_outer(struct __sk_buff* skb, const struct Inner* inner,
                     const struct FastFlow* flow) {
  // RFC 6040 copies the ECN field, and the VXLAN device does not copy a congestion mark.
  const __u8 ecn = inner->ip.tos & kEcnMask;
  const __u32 length = skb->len + kOverhead - ETH_HLEN;
  // redirect_neigh fills in the MAC addresses. IPv4 allows a UDP checksum of zero.
  struct Outer outer = {
      .ethernet = {.type = BE16(ETH_P_IP)},
      .ip = {.version = 4,
             .ihl = 5,
             .tos = (flow->tos & ~kEcnMask) | (ecn == kEcnCongested ? kEcnEct0 : ecn),
             .tot_len = BE16(length),
             .frag_off = BE16(kDontFragment),
             .ttl = flow->ttl,
             .protocol = IPPROTO_UDP,
             .saddr = PARAMETER(kFastLocalAddress),
             .daddr = flow->vtep},
      .udp = {.source = flow->source_port,
              .dest = PARAMETER(kFastUdpPort),
              .len = BE16(length - sizeof outer.ip)},
      .flags = kVxlanFlags,
      .vni = PARAMETER(kFastVni)};
  outer.ip.check = ip_checksum(&outer);
  // These flags let GSO and the interface's offloads find the inner headers.
  const __u64 flags = BPF_F_ADJ_ROOM_FIXED_GSO | BPF_F_ADJ_ROOM_ENCAP_L3_IPV4 |
                      BPF_F_ADJ_ROOM_ENCAP_L4_UDP | BPF_F_ADJ_ROOM_ENCAP_L2_ETH |
                      BPF_F_ADJ_ROOM_ENCAP_L2(ETH_HLEN);
  if (length > kMaxIpLength || skb_adjust_room(skb, kOverhead, BPF_ADJ_ROOM_MAC, flags) != 0) {
    return TC_ACT_UNSPEC;
  }
  if (skb_store_bytes(skb, 0, outer.ethernet.destination, kOverhead, 0) != 0 ||
      skb_store_bytes(skb, kOverhead, inner->ethernet.destination, ETH_HLEN, 0) != 0) {
    return TC_ACT_SHOT;
  }
  skb->mark = flow->mark;
  return redirect_peer(PARAMETER(kFastTransitIndex), 0);
}

// Runs on the ingress of an endpoint's port.
PROGRAM(encapsulate) {
  struct Inner inner;
  if (!read_inner(skb, 0, &inner) || inner.ip.frag_off == 0) return TC_ACT_UNSPEC;
  // A packet that the endpoint forwards has no socket. Its replies need the normal path, because
  // skb_adjust_room leaves the tunnel's offload flags on a decapsulated packet.
  const __u64 socket = get_socket_cookie(skb);
  const __be32 vni = PARAMETER(kFastVni);
  const struct FastPort* const owner = find_port(vni, inner.ethernet.source);
  if (socket == 0 || !owner || owner->port_index != skb->ifindex) return TC_ACT_UNSPEC;
  struct FastFlowKey key;
  key_of_sent(vni, &inner, &key);
  const struct FastFlow* const flow = map_lookup_elem(MAP(kFastFlowsMap), &key);
  if (!flow || flow->socket != socket) {
    const struct FastFlow fresh = {.socket = socket};
    map_update_elem(MAP(kFastFlowsMap), &key, &fresh, BPF_ANY);
    return TC_ACT_UNSPEC;
  }
  // Only the normal path knows the path MTU, so it gets every packet of a new size.
  if (ktime_get_coarse_ns() >= flow->send_until || wire_size(skb, &inner) > flow->max_size) {
    return TC_ACT_UNSPEC;
  }
  return add_outer(skb, &inner, flow);
}

// Runs on the ingress of the transit pair's end in the host's namespace. The kernel looks up the
// next hop and its MAC for each packet.
PROGRAM(transmit) {
  struct Outer outer;
  if (!read_outer(skb, &outer)) return TC_ACT_SHOT;
  return redirect_neigh(PARAMETER(kFastUnderlayIndex), 0, 0, 0);
}

// Runs on the egress of the underlay interface. A packet that gets here has passed the spoof check,
// the FDB, the path MTU, the host's routes and firewall, and no IPsec policy has encrypted it.
PROGRAM(confirm_sent) {
  struct Outer outer;
  struct Inner inner;
  // A packet of the fast path still names the transit pair here, and must not renew its own lease.
  if (skb->ingress_ifindex != 0 || !read_outer(skb, &outer) ||
      outer.ip.saddr != (__be32)PARAMETER(kFastLocalAddress) ||
      !read_inner(skb, kOverhead, &inner)) {
    return TC_ACT_UNSPEC;
  }
  struct FastFlowKey key;
  key_of_sent(outer.vni, &inner, &key);
  struct FastFlow* const flow = map_lookup_elem(MAP(kFastFlowsMap), &key);
  // Any process on the host can send a datagram that looks like VXLAN, but not from this socket.
  if (!flow || flow->socket != get_socket_cookie(skb)) return TC_ACT_UNSPEC;
  const __u64 now = ktime_get_coarse_ns();
  const __u32 size = wire_size(skb, &inner);
  const int expired = now >= flow->send_until;
  if (expired || size > flow->max_size) flow->max_size = size;
  flow->mark = skb->mark;
  flow->vtep = outer.ip.daddr;
  flow->source_port = outer.udp.source;
  flow->tos = outer.ip.tos;
  flow->ttl = outer.ip.ttl;
  // The lease is written last, because another CPU may be sending on this flow.
  asm volatile("" ::: "memory");
  if (expired) flow->send_until = now + LEASE_NS;
  return TC_ACT_UNSPEC;
}

// A packet that rx-gro-list or a network card has merged keeps the TCP checksum of its first
// segment. Only the kernel's note that the segments were verified makes it valid, and
// skb_adjust_room discards that note. Ordinary GRO leaves a partial checksum, which needs no note.
INLINE int has_stale_checksum(struct __sk_buff* skb) {
  // The helpers fail unless the packet is CHECKSUM_UNNECESSARY or CHECKSUM_COMPLETE, respectively.
  return skb->gso_size != 0 &&
         (csum_level(skb, BPF_CSUM_LEVEL_QUERY) >= 0 || csum_update(skb, 0) >= 0);
}

// Runs on the ingress of the underlay interface.
PROGRAM(decapsulate) {
  struct Outer outer;
  struct Inner inner;
  if (skb->pkt_type != PACKET_HOST || !read_outer(skb, &outer) ||
      outer.ip.daddr != (__be32)PARAMETER(kFastLocalAddress) || ip_checksum(&outer) != 0 ||
      (outer.ip.tos & kEcnMask) == kEcnCongested || !read_inner(skb, kOverhead, &inner)) {
    return TC_ACT_UNSPEC;
  }
  struct FastFlow* const flow = find_received_flow(outer.vni, &inner);
  if (!flow || flow->vtep != outer.ip.saddr) return TC_ACT_UNSPEC;
  const __u64 now = ktime_get_coarse_ns();
  // The single segments behind such a packet take its path too, so that they cannot overtake it.
  if (has_stale_checksum(skb)) flow->normal_until = now + LEASE_NS;
  if (now >= flow->receive_until || now < flow->normal_until) return TC_ACT_UNSPEC;
  const struct FastPort* const port = find_port(outer.vni, inner.ethernet.destination);
  if (!port || skb_adjust_room(skb, -kOverhead, BPF_ADJ_ROOM_MAC, BPF_F_ADJ_ROOM_FIXED_GSO) != 0) {
    return TC_ACT_UNSPEC;
  }
  if (skb_store_bytes(skb, 0, inner.ethernet.destination, ETH_HLEN, 0) != 0) return TC_ACT_SHOT;
  skb->mark = 0;
  return redirect_peer(port->transit_index, 0);
}

// Runs on the ingress of the transit pair's end in the overlay's namespace.
PROGRAM(deliver) {
  struct Inner inner;
  if (!read_inner(skb, 0, &inner)) return TC_ACT_SHOT;
  const struct FastPort* const port = find_port(PARAMETER(kFastVni), inner.ethernet.destination);
  return port ? redirect_peer(port->port_index, 0) : TC_ACT_SHOT;
}

// Runs on the ingress of vxlan0. A packet that gets here has passed the source filter and the
// host's firewall. The bridge would queue the packet once more, and the fast packets behind it
// could overtake it, so this program delivers it too.
PROGRAM(confirm_received) {
  struct Inner inner;
  if (!read_inner(skb, 0, &inner)) return TC_ACT_UNSPEC;
  const __be32 vni = PARAMETER(kFastVni);
  struct FastFlow* const flow = find_received_flow(vni, &inner);
  const struct FastPort* const port = find_port(vni, inner.ethernet.destination);
  const __u64 now = ktime_get_coarse_ns();
  // An entry outlives its socket, so it counts only while the endpoint sends too.
  if (!flow || !port || now >= flow->send_until + LEASE_NS) return TC_ACT_UNSPEC;
  flow->receive_until = now + LEASE_NS;
  skb_change_type(skb, PACKET_HOST);
  return redirect_peer(port->port_index, 0);
}
