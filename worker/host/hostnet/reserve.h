// Reservations: the ports of this host that are published are bound here, so that no other program
// takes them, and none is published that another has.
//
// A socket is bound, never listened on: what the packet filter does not lead to an endpoint finds
// nobody there. It is the kernel's word that counts: whatever it refuses is refused, naming who has
// the port (found in /proc, on refusal alone). Sockets go with the process: a daemon that starts
// takes them again before it publishes, and what was taken from it meanwhile it holds in its books.
//
// A port needs one descriptor, also if it is published on all addresses of both families. Beyond
// the ports' share of descriptors (descriptor_lease.h), a port is only tested for a conflict and
// stays unreserved. The kernel still forwards it, and a health warning reports the condition.
//
// A wide range may overlap the ephemeral ports. It leaves a quarter of them unreserved, because the
// host could then open no connection, and it does not conflict with an outgoing connection.
//
// In the namespace of the calling thread. One thread at a time.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "base/runtime/health.h"
#include "base/runtime/unique_fd.h"
#include "base/types/id.h"
#include "base/types/result.h"
#include "base/types/time.h"
#include "worker/host/hostnet/descriptor_lease.h"
#include "worker/host/hostnet/port_owner.h"
#include "worker/host/publish/port_index.h"
#include "worker/host/publish/publish.h"

namespace shoal::worker {

// Where a port is drawn when any will do: IANA's dynamic ones, Docker's.
inline constexpr PortRange kDrawnPorts{49153, 65535};

class Reservations {
 public:
  // Finding the process that uses a port scans /proc, so only a reported error may do it.
  enum class Detail { kNone, kOwner };

  // `use` is kBulkPort if the caller takes wide ranges port by port.
  explicit Reservations(DescriptorUse use = DescriptorUse::kPort) : use_(use) {}

  // Makes the next take() or take_again(), which must be for `id`, record its ports without keeping
  // sockets. Podman binds the ports that it asks a CNI plugin to publish, before or after it asks,
  // and fails if it cannot. Such ports conflict only with other ports that this process publishes.
  void leave_unbound(const EndpointId& id) { unbound_ = id; }
  // All of them or none. `owner` is for the refusals of others. kAlreadyExists (a port is in use,
  // naming by whom), kInvalidArgument (no address of this host), kResourceExhausted (no port is
  // free), kUnimplemented (SCTP that the kernel has not), kPermissionDenied.
  Result<std::vector<PortBinding>> take(const EndpointId& id, const std::string& owner,
                                        std::span<const PortRequest> requests,
                                        Detail detail = Detail::kOwner);
  // As take(), for what was published before: kept in the books also where it cannot be bound.
  Status take_again(const EndpointId& id, const std::string& owner,
                    std::span<const PortBinding> bindings);
  // Changes the owner that errors name. Does nothing if `id` holds no port.
  void rename(const EndpointId& id, const std::string& owner);
  // What is not held is released.
  void release(const EndpointId& id);

  // Returns whether a port of `id` is unreserved for lack of descriptors.
  bool lacks_sockets(const EndpointId& id) const;

  // Returns the shared socket and the endpoint's port for each port that is bound to ::1 or ::, or
  // with `any_address` to any IPv6 address.
  std::vector<std::pair<std::shared_ptr<const UniqueFd>, uint16_t>> loopback_sockets(
      const EndpointId& id, PortProtocol protocol = PortProtocol::kTcp,
      bool any_address = false) const;

 private:
  struct Held {
    enum class Lack : uint8_t { kNothing, kDescriptors, kEphemeralPorts };

    std::shared_ptr<const UniqueFd> socket;  // null if the port is unreserved
    Lack lack = Lack::kNothing;
    std::optional<DescriptorLease> lease;
    uint16_t port = 0;  // of the endpoint
    PortProtocol protocol = PortProtocol::kTcp;
    bool v6 = false;
    bool loopback = false;
  };
  struct Holding {
    std::string owner;
    DescriptorUse use = DescriptorUse::kPort;
    bool unbound = false;
    bool searching = false;  // whether the port that is being bound is one of several choices
    std::vector<PortBinding> bindings;
    std::vector<Held> sockets;
    std::optional<PortClaim> claim;  // names the owner to other instances of this class
  };

  // Maps a search for a free port to the port where it continues, during one take().
  using Cursors = std::map<std::tuple<PortProtocol, std::vector<Ip>, PortRange>, uint16_t>;

  std::unique_ptr<Holding> make_holding(const std::string& owner, size_t ports) const;
  // `dual_stack`: the sockets of the IPv6 binding also hold the IPv4 ports.
  Status bind_all(const PortBinding& binding, Detail detail, Holding& holding,
                  bool dual_stack = false);
  // Binds and records both bindings with one socket per port. Returns false, and changes nothing,
  // if they are not the same ports on all addresses of IPv4 and IPv6, or if a port is in use.
  bool bind_dual_stack(const PortBinding& v4, const PortBinding& v6, Holding& holding);
  Status take_at(const PortRequest& request, uint16_t first, Detail detail, Holding& holding);
  Status take_one(const PortRequest& request, Detail detail, Cursors& cursors, Holding& holding);
  void record(const PortBinding& binding, Holding& holding);
  // Frees all but the first `bindings` bindings and the first `sockets` sockets.
  void truncate(Holding& holding, size_t bindings, size_t sockets);
  // Keeps the socket if the limits allow. `max_ephemeral` is set if the port counts as ephemeral.
  Held keep(UniqueFd socket, PortProtocol protocol, DescriptorUse use,
            std::optional<size_t> max_ephemeral);
  bool has_only_clients(const PortBinding& binding, uint16_t port);
  void report_health();

  const DescriptorUse use_;
  std::map<EndpointId, std::unique_ptr<Holding>> held_;
  PortIndex index_;                          // points to the owners in `held_`
  std::map<Held::Lack, size_t> unreserved_;  // counts the ports of all holdings; no count is 0
  std::set<Held::Lack> warned_;
  // The kernel's list of sockets is long, so client_ports() is read at most once a second.
  std::map<PortProtocol, std::pair<Instant, std::set<uint16_t>>> client_ports_;
  health::Source health_;
  EndpointId unbound_;
  uint16_t next_drawn_ = kDrawnPorts.first;
};

}  // namespace shoal::worker
