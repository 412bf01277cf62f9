// Decides which addresses a node uses while its host's addresses change. Pure.
//
// A node keeps an address while the host has it. After the address has been gone for kSettle, the
// node takes the first of these that names exactly one address of the same family:
//   1. the addresses of the same interface, preferably in the same subnet
//   2. the addresses in the same subnet on other interfaces
//   3. after kFallback, and only if the operator named no address, the source of the route to the
//      managers. The node leaves this fallback when its own interface has an address again.
// It also returns to the address that was chosen first, if that address comes back.
//
// An address that the host never had is taken to be translated by 1:1 NAT. The node advertises it,
// binds a local address instead, and warns until another node has reached it there.
//
// A node that advertises a DNS name moves when the name no longer has its address.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/types/health_warning.h"
#include "base/types/ip.h"
#include "base/types/time.h"

namespace shoal::node {

// A usable address of an interface that is up.
struct AssignedAddress {
  std::string interface;
  Prefix prefix;
  uint32_t mtu = 0;
  // A node may move to it. Temporary and deprecated addresses, aliases and the addresses of
  // Shoal's own interfaces are not eligible.
  bool eligible = true;
};

struct HostNetwork {
  std::vector<AssignedAddress> addresses;
  std::vector<Ip> sources;                         // of the routes to the managers, best first
  std::map<std::string, std::vector<Ip>> names{};  // those of the settings that are resolved

  const AssignedAddress* find(const Ip& ip) const;
};

// Where one of a node's addresses came from.
struct AddressOrigin {
  bool known = false;      // Version 0.1.0 recorded no origin.
  bool automatic = false;  // The operator named neither an address nor an interface.
  bool fallback = false;   // The address in use is not on `interface`; see rule 3.
  std::string interface;   // It is empty if the host never had the address.
  uint8_t prefix_length = 0;
  Ip first;             // The address that was chosen first.
  std::string setting;  // The value of the configuration key when it was last read.

  friend bool operator==(const AddressOrigin&, const AddressOrigin&) = default;
};

struct Addressing {
  HostPort advertise;  // The cluster port, also on a worker.
  HostPort listen;
  Ip data_path;  // Other nodes send overlay traffic to it.
  AddressOrigin advertise_origin;
  AddressOrigin listen_origin;
  AddressOrigin data_path_origin;
  std::string advertise_name{};  // If it is set, `advertise` follows this DNS name.
  // As in manager::NodeAddresses. They follow from the host, and are not stored.
  std::vector<std::string> alternates{};

  friend bool operator==(const Addressing&, const Addressing&) = default;
};

// The configuration keys advertise-addr, data-path-addr and public-addr, or empty strings.
struct AddressSettings {
  std::string advertise;
  std::string data_path;
  std::string public_address{};
};

// The host's side of a node's addresses, which differs from the advertised side behind NAT.
struct Underlay {
  Ip source;         // of cluster traffic
  uint32_t mtu = 0;  // of the interface with `source`; 0 if there is none
  Ip vtep;           // Overlays and tunnels bind it.

  friend bool operator==(const Underlay&, const Underlay&) = default;
};

// Records the origins of addresses that were just chosen by init, join or restore.
void record_origins(Addressing& addressing, bool automatic, const AddressSettings& settings,
                    const HostNetwork& network);

// Replaces the advertised address. The data path and listen addresses follow if they were equal to
// the old one.
void set_advertise(Addressing& addressing, const HostPort& advertise, const HostNetwork& network);

Underlay underlay_of(const Addressing& addressing, const HostNetwork& network);

class AddressTracker {
 public:
  // DHCP clients and network managers remove an address before they add the next one.
  static constexpr Duration kSettle = std::chrono::seconds(2);
  // A DHCP lease or a VPN normally returns within this time.
  static constexpr Duration kFallback = std::chrono::seconds(15);
  // Other nodes probe each node about once per second, so this long a gap is no accident.
  static constexpr Duration kReachedLately = std::chrono::seconds(20);

  // Updates `addressing` and returns its problems. It is called about once per second. A setting
  // takes effect when its value changes.
  std::vector<HealthWarning> follow(Addressing& addressing, const AddressSettings& settings,
                                    const HostNetwork& network, Instant now);
  // Records that a packet which another node sent to `advertised` has arrived.
  void reached(const Ip& advertised, Instant now) { reached_ = {advertised, now}; }

 private:
  void follow_one(Ip& ip, AddressOrigin& origin, const HostNetwork& network, Instant now);
  Duration missing_for(const Ip& ip, Instant now);
  void check(const char* name, const char* key, const Ip& ip, const AddressOrigin& origin,
             Instant now, std::vector<HealthWarning>& warnings);

  bool started_ = false;
  std::map<Ip, Instant> missing_since_;
  std::optional<std::pair<Ip, Instant>> reached_;
};

}  // namespace shoal::node
