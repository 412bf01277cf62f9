// Gossip: membership and the tables of every network, on the wire.
//
// One object per daemon. It owns a UDP and a TCP socket on the same port, a Core (gossip/node)
// that decides everything, and the Guard that guards both doors.
//
// Thread rule: every method, the destructor included, is called on the strand (or while it does
// not run); the observer is called on the strand, never from inside one of these methods. Cost of
// a call is a map operation; sending happens at the end of the strand's turn, so what one turn
// announces travels together.
//
// What an observer may rely on: on_entry is the newest value known of an owner's key;
// on_entry_removed follows when the owner deleted it, left the network or the cluster, failed
// (on_entry comes again when it returns), or restarted without announcing it; own entries are
// reported like others'. Entries of networks this node has not joined are never reported.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/codec/bytes.h"
#include "base/ports/ports.h"
#include "base/runtime/strand.h"
#include "base/types/id.h"
#include "base/types/ip.h"
#include "base/types/result.h"
#include "gossip/node/counters.h"
#include "gossip/swim/config.h"
#include "gossip/swim/member.h"
#include "gossip/table/config.h"
#include "gossip/wire/message.h"
#include "gossip/wire/seal.h"

namespace shoal::gossip {

struct Config {
  NodeId self;
  ClusterId cluster;
  // Where to listen, UDP and TCP. Port 0 takes a free one. [::] listens for IPv4 too.
  HostPort bind;
  // What other nodes are told. Port 0 means the bound one; an unspecified ip is refused unless
  // bind.ip is specific, which is then taken.
  HostPort advertise;
  // Grows with every start of this node: wall clock in milliseconds, persisted by the caller so
  // that it never goes back.
  uint64_t epoch = 0;
  // Bytes an IP packet may have on the link to the others; 0: not known, then datagrams stay at
  // what every path carries.
  size_t link_mtu = 0;
  SwimConfig swim;
  TableConfig table;
};

// The part of a Config that can change while gossip runs. The address family cannot.
struct Location {
  HostPort bind;
  HostPort advertise;
  size_t link_mtu = 0;

  friend bool operator==(const Location&, const Location&) = default;
};

// A second network between the members, which reaches those that the first does not. It is IPv4,
// and has the same ports.
struct SecondNetwork {
  Prefix address;  // of this node; the host need not have it yet
  size_t mtu = 0;
  bool advertised = false;  // The others are told this address instead of the Location's.
  // Packets for these members go there, whatever address the members advertise.
  std::map<NodeId, HostPort> detours;

  friend bool operator==(const SecondNetwork&, const SecondNetwork&) = default;
};

class Observer {
 public:
  virtual ~Observer() = default;
  virtual void on_entry(const NetworkId& network, const std::string& key, const NodeId& owner,
                        const Bytes& value) = 0;
  virtual void on_entry_removed(const NetworkId& network, const std::string& key,
                                const NodeId& owner) = 0;
  // Every change of state or address of another node.
  virtual void on_member(const MemberInfo& member) = 0;
  // A failed member is back, and has not restarted. The call precedes that of on_member().
  virtual void on_healed(const NodeId& /*member*/) {}
  virtual void on_note(const NodeId& /*from*/, const Bytes& /*body*/) {}
  // A datagram that begins with kPortProbeMarker, and so is not gossip. It is not authenticated.
  virtual void on_marked_datagram(const HostPort& /*from*/, ByteView /*datagram*/) {}
};

class Transport;
// Returns a transport on that address. With `early`, the host need not have the address yet.
using OpenTransport =
    std::function<Result<std::unique_ptr<Transport>>(const HostPort& at, bool early)>;

class Gossip {
 public:
  // kAlreadyExists when the port is taken, kInvalidArgument for a bad configuration or key ring,
  // kUnavailable when the address is not one of this host.
  static Result<std::unique_ptr<Gossip>> start(Config config, KeyRing keys, Strand& strand,
                                               Clock& clock, Rng& rng, Observer& observer);
  // The same on other transports than the host's sockets.
  static Result<std::unique_ptr<Gossip>> start(Config config, KeyRing keys, Strand& strand,
                                               Clock& clock, Rng& rng, Observer& observer,
                                               OpenTransport open);
  virtual ~Gossip() = default;

  // kInvalidArgument for a bad ring, which changes nothing. A rotation is: everywhere the new key
  // beside the old primary, then everywhere the new one as primary, then everywhere without the
  // old one.
  virtual Status set_keys(KeyRing keys) = 0;
  // Addresses to contact when alone and now and then (managers, remembered peers). Replaces the
  // list; at most 128 are used.
  virtual void set_seeds(std::vector<HostPort> seeds) = 0;

  // Follows this host to a new address or MTU, and keeps the members and tables. The errors are
  // those of start(), and change nothing.
  virtual Status relocate(const Location& location) = 0;
  // Counts the probes that other members sent to the advertised address. It shows whether an
  // address behind NAT works.
  virtual uint64_t probes_received() const = 0;
  // The errors are those of start(), and change nothing.
  virtual Status set_second_network(std::optional<SecondNetwork> network) = 0;
  // Pings a node at an address. The second method returns when the node last answered there.
  virtual void check_address(const NodeId& node, const HostPort& address) = 0;
  virtual std::optional<Instant> answered_at(const NodeId& node, const HostPort& address) const = 0;

  virtual void join_network(const NetworkId& network) = 0;
  // Own entries in it are withdrawn; the observer gets a removal for each entry seen there.
  virtual void leave_network(const NetworkId& network) = 0;
  // Own entries. kInvalidArgument: key empty or over 64 bytes, value over 1 KiB; kConflict: the
  // network is not joined; kResourceExhausted: 8192 own entries in it.
  virtual Status upsert(const NetworkId& network, std::string key, Bytes value) = 0;
  virtual void remove(const NetworkId& network, const std::string& key) = 0;

  // The managers removed this node: everything about it is dropped and it is not listened to
  // again.
  virtual void forget(const NodeId& node) = 0;
  // When a member's last packet came, whatever it said. None of one that was never heard here.
  virtual std::optional<Instant> heard(const NodeId& node) const = 0;
  // One datagram to each that is live: it answers, and is heard then.
  virtual void ping(const std::vector<NodeId>& nodes) = 0;
  // Sends up to kMaxNoteSize bytes to a live member's observer, as a datagram that may be lost.
  // With `every_route`, copies also go through two other members and over TCP.
  virtual void send_note(const NodeId& to, Bytes body, bool every_route) = 0;
  // Sends a datagram as it is, for Observer::on_marked_datagram() at that address.
  virtual void send_marked_datagram(const HostPort& to, ByteView datagram) = 0;
  // Says good-bye (about half a second) and calls `done` on the strand; then call stop().
  virtual void leave(std::function<void()> done) = 0;
  // Closes the sockets; no observer call after it. To others it looks like a crash unless leave()
  // came first.
  virtual void stop() = 0;

  // Every known member but this node, ordered by id.
  virtual std::vector<MemberInfo> members() const = 0;
  // Addresses of some live members, the same ones while they are live, to be offered as seeds at
  // the next start: managers may all have moved by then.
  virtual std::vector<HostPort> remembered() const = 0;
  static constexpr size_t kMaxRemembered = 64;
  static constexpr size_t kMaxSeeds = 128;
  virtual Counters counters() const = 0;
  // Where it listens, and what it tells others.
  virtual HostPort bound() const = 0;
  virtual HostPort advertised() const = 0;
};

}  // namespace shoal::gossip
