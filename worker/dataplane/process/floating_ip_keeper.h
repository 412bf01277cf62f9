// FloatingIpKeeper runs the election for one floating IP on the link of its subnet, and keeps the
// address in the kernel while this node holds it.
//
// Thread rule: one thread at a time.
#pragma once

#include <array>
#include <optional>
#include <string>

#include "worker/dataplane/process/floating_ip_host.h"
#include "worker/dataplane/wire/floating_ip.h"

namespace shoal::worker::dataplane {

class FloatingIpKeeper {
 public:
  // `sockets` come from open_floating_ip_sockets(). `host` outlives this object.
  FloatingIpKeeper(const ClusterId& cluster, const NodeId& self, const Ip& address,
                   std::array<UniqueFd, 2> sockets, FloatingIpHost& host)
      : cluster_(cluster),
        self_(self),
        address_(address),
        sockets_(std::move(sockets)),
        host_(host) {}

  void set_candidacy(const FloatingIpCandidacy& candidacy, Instant now);
  const FloatingIpCandidacy& candidacy() const { return candidacy_; }
  // Follows a new scan of the host, and renews the address.
  void follow_host(Instant now);
  // Reads the waiting frames, and does what is due.
  void turn(Instant now);
  // Gives the address up for good.
  void retire(Instant now);
  Instant next_deadline() const;
  FloatingIpStatus status(Instant now) const;

 private:
  Status bind_to(const vxlan::Link& link);
  void receive(const UniqueFd& socket, Instant now);
  // Updates the kernel, and then sends the election's frames.
  void apply(Instant now);
  void remove_address();
  void fail(const Error& error, Instant now);

  ClusterId cluster_;
  NodeId self_;
  Ip address_;
  std::array<UniqueFd, 2> sockets_;
  FloatingIpHost& host_;
  FloatingIpCandidacy candidacy_;
  FloatingIpHost::Place place_;
  std::optional<FloatingIpElection> election_;  // It exists only while there is a link.
  Instant renewed_at_;
  std::string error_;
  Instant retry_at_;  // after an error
};

}  // namespace shoal::worker::dataplane
