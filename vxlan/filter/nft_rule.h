// nft::Rule describes one nftables rule as a list of steps. The comment on each method shows the
// same step in the syntax of nft(8):
//
//     Rule().is(kIifname, "lo").protocol(kUdp).is(kDport, 53).drop()
//     iifname "lo" udp dport 53 drop
//
// A step that reads an IPv4, IPv6 or Ethernet header implies a match on that protocol, as in nft.
// A step that reads a transport header does not, so call protocol() first where that matters.
// nft_encode.h translates rules into netlink messages. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "base/types/ip.h"

namespace shoal::vxlan::nft {

// A property of a packet, its connection or its route.
enum Field : uint8_t {
  kIifname,
  kOifname,
  kIifkind,    // "bridge", "veth"; the rule ends on an interface without a kind
  kNfproto,    // see Rule::family()
  kL4proto,    // see Rule::protocol()
  kEtherType,  // meta protocol
  kMark,
  kPriority,
  kPacketType,     // meta pkttype
  kLength,         // meta length; in a bridge, without the Ethernet header
  kCameByIpsec,    // meta ipsec: 0 or 1
  kLeavesByIpsec,  // rt ipsec: 0 or 1
  kEtherSaddr,
  kEtherDaddr,
  kFrameType,  // ether type; unlike kEtherType, it shows a VLAN tag
  kVlanTag,    // the priority and the ID in a frame's first tag, and the next type
  kArpSenderMac,
  kArpSenderIp,
  kIpSaddr,
  kIpDaddr,
  kIp6Saddr,
  kIp6Daddr,
  // These two need a match on an address of their family first.
  kIpTtl,
  kIp6HopLimit,
  // These two need a match on the protocol first. The second ends a rule without such a header.
  kIpFragment,   // ip frag-off: the flags and the offset
  kIp6Fragment,  // the offset and the flags of a fragment header
  kSport,
  kDport,
  kDportBlock,  // the destination port divided by 256
  kTcpFlags,
  kTcpMss,    // tcp option maxseg size; the kernel only ever lowers it
  kRouteMss,  // rt mtu
  kIcmpType,
  kIcmp6Type,
  kNdTarget,      // of a neighbour solicitation, an advertisement or a redirect
  kQuotedDport4,  // the destination port of the packet that an ICMP error quotes
  kQuotedDport6,  // the same for ICMPv6
  kVni,           // of a VXLAN packet
  kCtState,
  kCtStatus,
  kCtMark,
  kCtDirection,
  kCtProtocol,
  kCtZone,          // ct original zone
  kSaddrType,       // fib saddr type
  kDaddrType,       // fib daddr type
  kDaddrTypeOnIif,  // fib daddr . iif type
  kReversePath,     // fib saddr . iif oif: 0 if the route to the source leaves by another interface
  kLinkToSaddr,     // fib saddr oifname
  // These addresses of a connection need a match on the family first.
  kCtOriginalSaddr4,  // ct original ip saddr
  kCtOriginalSaddr6,
  kCtOriginalDaddr4,
  kCtOriginalDaddr6,
  kCtReplySaddr4,
  kCtReplySaddr6,
  kCtOriginalDport,  // ct original proto-dst; nft lists it only after protocol()
  kNexthop4,
  kNexthop6,
  kRandom,    // numgen random; only in the key of a map (Mapped::modulus)
  kNdOption,  // the first of kNdOptionSlots fields; see nd_option()
};

// The options of neighbour discovery start at multiples of 8 bytes after the ICMPv6 header.
inline constexpr uint8_t kNdOptionSlots = 12;
// Returns the field of an option's length byte and the six bytes after it. In a link-layer address
// option, these are 1 and a MAC address.
constexpr Field nd_option(uint8_t slot) { return static_cast<Field>(kNdOption + slot); }

constexpr Field saddr(Family family) { return family == Family::kV4 ? kIpSaddr : kIp6Saddr; }
constexpr Field daddr(Family family) { return family == Family::kV4 ? kIpDaddr : kIp6Daddr; }
constexpr Field nexthop(Family family) { return family == Family::kV4 ? kNexthop4 : kNexthop6; }
constexpr Field original_saddr(Family family) {
  return family == Family::kV4 ? kCtOriginalSaddr4 : kCtOriginalSaddr6;
}
constexpr Field original_daddr(Family family) {
  return family == Family::kV4 ? kCtOriginalDaddr4 : kCtOriginalDaddr6;
}
constexpr Field reply_saddr(Family family) {
  return family == Family::kV4 ? kCtReplySaddr4 : kCtReplySaddr6;
}

// One field, or a concatenation of several.
using Key = std::vector<Field>;

// Values of fields, with the kernel's numbers.
inline constexpr uint8_t kIcmp = 1, kTcp = 6, kUdp = 17, kIcmp6 = 58, kSctp = 132;  // kL4proto
inline constexpr uint32_t kEtherIp = 0x0800, kEtherArp = 0x0806, kEtherIp6 = 0x86dd;
inline constexpr uint32_t kEtherVlan = 0x8100, kEtherServiceVlan = 0x88a8;
inline constexpr uint32_t kThisHost = 0, kOtherHost = 3;                           // kPacketType
inline constexpr uint32_t kInvalid = 1, kEstablished = 2, kRelated = 4, kNew = 8;  // kCtState
inline constexpr uint32_t kDnatted = 0x20;                                         // kCtStatus
inline constexpr uint32_t kOriginal = 0, kReply = 1;                               // kCtDirection
inline constexpr uint32_t kLocal = 2;                         // kSaddrType, kDaddrType
inline constexpr uint32_t kSyn = 2, kReset = 4, kAck = 0x10;  // kTcpFlags

// A constant. A number takes the size and the byte order of the field that it is used with.
struct Value {
  // NOLINTBEGIN(google-explicit-constructor)
  Value(uint32_t number) : held(number) {}
  Value(const Ip& address) : held(address) {}
  Value(const Mac& address) : held(address) {}
  Value(const std::string& ifname) : held(ifname) {}
  Value(std::string_view ifname) : held(std::string(ifname)) {}
  template <size_t Size>
  Value(const char (&ifname)[Size]) : held(std::string(ifname)) {}
  // NOLINTEND(google-explicit-constructor)

  friend bool operator==(const Value&, const Value&) = default;

  std::variant<uint32_t, Ip, Mac, std::string> held;
};

// The sources from which a rule can set a field or take a NAT address.
struct Copied {  // FIELD, or FIELD & MASK
  Field field;
  std::optional<uint32_t> mask;
};
struct Mapped {  // KEY map @MAP; the rule ends if the map lacks the key
  Key key;
  std::string map;
  uint32_t modulus = 0;       // of kRandom in the key
  std::optional<Value> mask;  // KEY & MASK map @MAP, for a key of one field
};
struct Random {  // numgen random mod MODULUS offset OFFSET
  uint32_t modulus, offset;
};
struct Hashed {  // jhash FIELD mod MODULUS seed SEED offset OFFSET
  Field field;
  uint32_t modulus, seed, offset;
};
struct Blended {  // FIELD & MASK | BITS, where BITS lie outside MASK
  Field field;
  Value mask, bits;
};
using Source = std::variant<Value, Copied, Mapped, Random, Hashed, Blended>;

// The steps of a rule. Rule's methods create them.
struct Compare {
  Field field;
  bool equal;
  Value value;
  std::optional<Value> mask;
};
struct InRange {
  Field field;
  bool inside;
  uint32_t first, last;
};
struct InList {
  Field field;
  bool inside;
  std::vector<Value> values;
};
struct InSet {
  Key key;
  bool inside;
  std::string set;
};
struct Assign {
  Field field;
  Source source;
};
struct Remember {
  Key key;
  std::string set;
  bool refresh = true;  // restarts the timeout of an element that exists
};
struct RememberOriginal {
  Blended key;
  std::string map;
};
struct Count {
  std::string counter;
};
struct Nat {
  bool destination;
  Family family;
  Source source;
  bool with_port;
  uint16_t port = 0;  // if not 0, it is the port, and `source` has only the address
};
struct Tproxy {
  Ip address;
  uint16_t port;
};
struct Dispatch {
  Field field;
  std::string map;                                       // a named verdict map, or
  std::vector<std::pair<uint32_t, std::string>> chains;  // an anonymous one
};
struct Enter {
  std::string chain;
  bool returns;
};
enum class Action : uint8_t {
  kAccept,
  kDrop,
  kReturn,
  kMasquerade,
  kNotrack,
  kRejectWithReset,
  kRejectPort,
  kRejectNoRoute,
};
using Step = std::variant<Compare, InRange, InList, InSet, Assign, Remember, RememberOriginal,
                          Count, Nat, Tproxy, Dispatch, Enter, Action>;

class Rule {
 public:
  // Matches.
  Rule& family(Family family);                                   // meta nfproto ipv4
  Rule& protocol(uint8_t number);                                // meta l4proto udp
  Rule& is(Field field, Value value);                            // FIELD VALUE
  Rule& is_not(Field field, Value value);                        // FIELD != VALUE
  Rule& masked(Field field, uint32_t mask, uint32_t value);      // FIELD & MASK == VALUE
  Rule& masked_not(Field field, uint32_t mask, uint32_t value);  // FIELD & MASK != VALUE
  Rule& has(Field field, uint32_t bits);                         // ct state established,related
  Rule& within(Field field, const Prefix& prefix);               // ip saddr 127.0.0.0/8
  Rule& within(Field field, const Mac& first, const Mac& mask);  // ether daddr & MASK == FIRST
  Rule& outside(Field field, uint32_t first, uint32_t last);     // th sport != FIRST-LAST
  Rule& one_of(Field field, std::vector<Value> values);          // FIELD { A, B }
  Rule& none_of(Field field, std::vector<Value> values);         // FIELD != { A, B }
  Rule& in(Key key, std::string_view set);                       // A . B @SET
  Rule& not_in(Key key, std::string_view set);                   // A . B != @SET

  // Statements.
  Rule& set(Field field, Value value);                  // FIELD set VALUE
  Rule& set_from(Field field, Source source);           // FIELD set SOURCE
  Rule& update(Key key, std::string_view set);          // update @SET { A . B }
  Rule& add_to(Key key, std::string_view set);          // add @SET { A . B }; ends if SET is full
  Rule& count(std::string_view counter);                // counter name COUNTER
  Rule& update_map(Blended key, std::string_view map);  // update @MAP { KEY : KEY's FIELD }
  Rule& notrack();
  // tproxy to ADDRESS:PORT; the rule ends unless a socket with IP_TRANSPARENT is bound there.
  Rule& tproxy(const Ip& address, uint16_t port);
  // tcp flags & (syn | rst) == syn tcp option maxseg size set MSS; without a value, "rt mtu".
  Rule& clamp_mss(std::optional<uint16_t> mss = std::nullopt);

  // Statements that end the rule.
  Rule& accept();
  Rule& drop();
  Rule& leave();  // return
  Rule& jump(std::string_view chain);
  Rule& go_to(std::string_view chain);
  Rule& vmap(Field field, std::string_view map);  // FIELD vmap @MAP
  // FIELD vmap { VALUE : goto CHAIN }
  Rule& vmap(Field field, std::vector<std::pair<uint32_t, std::string>> chains);
  Rule& masquerade();
  Rule& snat(Family family, Source address);  // snat ip to SOURCE
  Rule& dnat(Family family, Source address);
  Rule& dnat_with_port(Family family, Mapped address_and_port);
  Rule& dnat_with_port(const Ip& address, uint16_t port);
  Rule& reject_with_reset();  // needs protocol(kTcp)
  Rule& reject_port();        // reject with icmpx type port-unreachable
  Rule& reject_no_route();    // reject with icmpx type no-route

  const std::vector<Step>& steps() const { return steps_; }

 private:
  Rule& add(Step step);

  std::vector<Step> steps_;
};

inline Prefix loopback_subnet() { return {Ip::v4({127, 0, 0, 0}), 8}; }

// Returns the value of kNfproto for a family.
constexpr uint8_t nfproto(Family family) { return family == Family::kV4 ? 2 : 10; }

}  // namespace shoal::vxlan::nft
