// FloatingIpElection decides whether this node holds one floating IP (docs/protocol/dataplane.md).
//
// The nodes of a subnet agree among themselves, by broadcast frames, as VRRP routers do. Neither
// the managers nor gossip take part, so a node that hears the holder on the LAN never takes its
// address.
//
//     standby   listens. It starts to probe when the holder falls silent or releases the address,
//               or when it has a session and has been fitter than the holder for kTakeoverDelay.
//     probing   sends claims, and ARP or ND probes. It returns to standby when it hears a better
//               node, and holds the address after several probes that no machine has answered.
//     holding   sends claims and announcements. It gives up for a fitter node, for a better second
//               holder, and for a machine that keeps answering its probes.
//
// The caller first adds or removes the address according to holds(), and then sends the effects.
// It passes all waiting frames before it calls tick(). Pure.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <utility>

#include "base/types/id.h"
#include "base/types/ip.h"
#include "base/types/time.h"

namespace shoal::worker {

// How well a node can serve an address. The members are in the order of their importance.
struct FloatingIpFitness {
  uint16_t services = 0;     // The services of the address for which the node reaches a task.
  bool in_majority = false;  // It serves some port, and its gossip reaches over half the nodes.
  uint16_t local = 0;        // The services that prefer local tasks, and have one on the node.

  friend auto operator<=>(const FloatingIpFitness&, const FloatingIpFitness&) = default;
};

struct FloatingIpCandidacy {
  enum class Will : uint8_t { kListen, kKeep, kTake };
  Will will = Will::kListen;
  FloatingIpFitness fitness{};
  bool has_session = false;  // The node would learn it if the address lost its last service.

  friend bool operator==(const FloatingIpCandidacy&, const FloatingIpCandidacy&) = default;
};

struct FloatingIpClaim {
  enum class Kind : uint8_t {
    kHold,
    kProbe,
    kRelease,  // The holder has given up, and another node should take over.
    kRetire,   // The holder has given up, because no service has the address any more.
  };
  Kind kind = Kind::kHold;
  NodeId node;
  FloatingIpFitness fitness{};
  bool has_session = false;
  std::optional<Mac> user{};  // For kProbe: the machine that keeps answering.

  friend bool operator==(const FloatingIpClaim&, const FloatingIpClaim&) = default;
};

class FloatingIpElection {
 public:
  static constexpr Duration kClaimInterval = std::chrono::milliseconds(500);
  // Three claims in a row were lost.
  static constexpr Duration kSilence = std::chrono::milliseconds(1600);
  static constexpr Duration kProbeInterval = std::chrono::milliseconds(150);
  // Nodes learn of a change of tasks at slightly different times.
  static constexpr Duration kTakeoverDelay = std::chrono::seconds(3);
  // A holder that loses its local task keeps the address this long, so that a rolling update does
  // not chase the address from node to node.
  static constexpr Duration kLocalGrace = std::chrono::seconds(30);
  // The kernel drops the address this long after the last renewal. Until then it answers probes and
  // forwards as before, so a crashed data plane process can be replaced.
  static constexpr Duration kLifetime = std::chrono::seconds(4);
  // A daemon that starts without a process, as in an upgrade, grants this once.
  static constexpr Duration kStartupLifetime = std::chrono::seconds(15);

  struct Effects {
    std::optional<FloatingIpClaim> claim;
    bool probe = false;
    bool announce = false;
  };

  // `held` says that the kernel still has the address from an earlier process.
  FloatingIpElection(const NodeId& self, const Ip& address, const FloatingIpCandidacy& candidacy,
                     bool held, Instant now);

  void set_candidacy(const FloatingIpCandidacy& candidacy, Instant now);
  // No service has the address any more. Only take_effects() may follow.
  void retire();
  void receive(const FloatingIpClaim& claim, Instant now);
  // Another host has sent an ARP packet or a neighbor advertisement in the name of the address.
  void receive_user(const Mac& mac, Instant now);
  void tick(Instant now);
  Instant next_deadline() const;
  Effects take_effects() { return std::exchange(effects_, {}); }

  bool holds() const { return role_ == Role::kHolding; }
  // Both return nothing if there is none.
  std::optional<NodeId> holder(Instant now) const;
  std::optional<Mac> foreign_user(Instant now) const;

 private:
  enum class Role : uint8_t { kStandby, kProbing, kHolding };

  FloatingIpClaim own_claim(FloatingIpClaim::Kind kind) const;
  bool is_better(const FloatingIpClaim& claim) const;
  bool may_take() const;
  bool may_be_last_holder(Instant now) const;
  void receive_as_holder(const FloatingIpClaim& claim, Instant now);
  void receive_hold(const FloatingIpClaim& claim, Instant now);
  void stand_by(Instant now);
  void start_probing(Instant now);
  void start_holding(Instant now);
  void release(Instant now);
  void tick_probing(Instant now);
  void tick_holding(Instant now);

  NodeId self_;
  Ip address_;
  FloatingIpCandidacy candidacy_;
  Role role_ = Role::kStandby;
  Instant due_;  // of the role's next step
  Effects effects_;

  NodeId last_holder_;  // another node
  Instant last_holder_at_;
  std::optional<Instant> fitter_since_;  // than that node
  bool retired_ = false;

  std::optional<Mac> user_;
  Instant user_since_;
  Instant user_at_;

  int quiet_steps_ = 0;  // while probing, since the last answer
  int claims_ = 0;       // while holding, since the announcements began
  uint16_t kept_local_ = 0;
  Instant kept_local_until_;
};

}  // namespace shoal::worker
