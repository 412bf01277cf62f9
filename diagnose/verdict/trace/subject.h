// The workload that a trace examines, and what the daemon expects to find around it. The trace
// compares these expectations with the kernel's state, and uses them to name what it finds.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/types/id.h"
#include "base/types/ip.h"
#include "model/quote.h"
#include "proto/findings.h"

namespace shoal::diagnose {

// The endpoint that has an address. The ID is known only for endpoints of this host.
struct AddressOwner {
  NetworkId network;
  std::string network_name;
  Ip address;
  std::string name;
  Mac mac;
  EndpointId id;
  std::optional<Ip> vtep;  // set for endpoints of other hosts
};

struct TracedEndpoint {
  EndpointId id;
  NetworkId network;
  std::string network_name;
  std::string driver;
  std::string encryption;  // "", "tunnel" or "esp"
  bool internal = false;
  bool ingress = false;
  std::vector<Prefix> addresses;
  Mac mac;
  bool to_own_name = false;  // A project's task DNATs TCP from here to the address of its own name.
};

struct TraceSubject {
  std::string name;
  std::string hostname;
  std::string run_dir;
  // Runs a suggested command in the workload's network namespace. It is empty for the host's.
  std::string command_prefix;
  std::vector<TracedEndpoint> endpoints;
  // These three cover only the addresses and ports of the request.
  std::vector<AddressOwner> owners;
  std::map<Ip, std::string> services;  // by VIP
  std::vector<uint16_t> published_ports;
  std::map<Ip, std::string> nodes;  // hostnames by data path address
  // It is a published task on internal networks, and no label opens a way out for it.
  bool confined = false;

  std::string quoted() const { return quote_input(name); }
  std::string node_at(const Ip& vtep) const {
    const auto found = nodes.find(vtep);
    return found == nodes.end() ? vtep.str() : found->second;
  }
  const AddressOwner* owner_of(const NetworkId& network, const Ip& address) const {
    for (const AddressOwner& owner : owners) {
      if (owner.network == network && owner.address == address) return &owner;
    }
    return nullptr;
  }
  // Returns a failed hop for kernel state that shoald creates and repairs.
  diagnose::Hop damaged(std::string hop, std::string summary, std::string evidence) const {
    diagnose::FindingText text{
        std::move(summary),
        "shoald repairs its kernel state within seconds, so try again; if the fault stays, run "
        "`shoal status` on " +
            hostname + ", and stop the program that changes the state",
        {std::move(evidence)},
        {hostname}};
    return diagnose::failed_hop(std::move(hop),
                                diagnose::make_finding(Code::kKernelStateWrong, std::move(text)));
  }
};

// Quotes a word for a command that the operator pastes into a shell.
inline std::string shell_word(const std::string& word) {
  constexpr char kPlain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./";
  if (word.find_first_not_of(kPlain) == std::string::npos) return word;
  std::string out = "'";
  for (const char each : word) out += each == '\'' ? std::string("'\\''") : std::string(1, each);
  return out + "'";
}

inline std::string port_text(uint32_t port, bool udp) {
  return std::to_string(port) + (udp ? "/udp" : "/tcp");
}

}  // namespace shoal::diagnose
