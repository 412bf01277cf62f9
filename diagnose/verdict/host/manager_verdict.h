// Explains what the probes of one manager's address found. No function here does I/O.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/types/result.h"
#include "diagnose/verdict/host/verdicts.h"

namespace shoal::diagnose::host_check {

inline constexpr size_t kMaxManagers = 7;
inline constexpr uint16_t kDefaultClusterPort = 2377;
inline constexpr uint16_t kDefaultGossipPort = 7946;
inline constexpr uint16_t kDefaultDataPathPort = 4789;

// Checks the number and the syntax of HOST[:PORT] arguments. It resolves no name.
Status check_manager_arguments(const std::vector<std::string>& managers);

// The reaction to a TCP connection attempt or a UDP datagram.
enum class Reaction : uint8_t {
  kAccepted,
  kSilence,
  kReset,            // TCP only
  kPortUnreachable,  // For TCP, only a firewall sends this ICMP error.
  kProhibited,       // by an ICMP error, or by this host's own firewall
  kNoRoute,          // by this host's routes, a router, or failed ARP or ND
  kLocalFailure,     // The probe could not be sent, which says nothing about the path.
};

struct PortFacts {
  uint16_t port = 0;
  bool tcp = false;
  Reaction reaction = Reaction::kSilence;
  std::string detail;  // the system's words for an error
  // The rule of this host's firewall that drops the packets or their replies, and its remedy.
  std::string local_rule;
  std::string local_remedy;
  bool drops_replies = false;

  std::string name() const { return std::to_string(port) + (tcp ? "/tcp" : "/udp"); }
  bool may_be_blocked() const {
    return reaction == Reaction::kSilence || reaction == Reaction::kProhibited;
  }
};

struct EchoFacts {
  uint32_t mtu = 0;      // of the path, as the kernel knows it
  uint32_t largest = 0;  // the largest packet that was answered, or 0
  // The number of rounds in which the small request was answered, although it was sent last.
  int small_answers = 0;
};

struct ManagerFacts {
  std::string name;  // its hostname, or else its address
  HostPort address;
  std::optional<Ip> source;
  PortFacts cluster;
  PortFacts gossip;
  bool gossip_port_known = false;  // Before a join, the probes assume the default ports.
  std::vector<PortFacts> udp;      // The gossip port comes first.
  bool neighbor_unresolved = false;
  EchoFacts echo;

  // These describe the TLS handshake and the call that follows it.
  std::optional<Error> handshake_error;
  bool other_cluster = false;
  // The manager's clock minus this host's, give or take `offset_error`. 0.1.0 reports no clock.
  std::optional<Duration> offset;
  Duration offset_error{};
};

Outcome judge_manager(const std::string& host, const ManagerFacts& facts, bool member);
Outcome unresolved_manager(const std::string& host, const std::string& address,
                           const std::string& reason);

}  // namespace shoal::diagnose::host_check
