// The rotation of the root CA (docs/protocol/certificates.md): the calls that start and show it,
// and the leader's part in finishing it. All progress is in the store, so any leader can continue.
//
// Thread rule: strand.
#pragma once

#include <memory>
#include <vector>

#include "base/runtime/health.h"
#include "base/runtime/strand.h"
#include "base/types/lifetime.h"
#include "manager/api/replica.h"
#include "proto/control.pb.h"

namespace shoal::manager {

// Returns the nodes that have not reported the roots that the cluster trusts now.
std::vector<const Node*> nodes_with_other_roots(const Store& store);

// Checks the bounds of --cert-expiry. Zero, which means "unchanged", is accepted.
Result<Duration> certificate_validity(uint64_t seconds);

Status inspect_ca(const Replica& replica, shoal::control::InspectCaResponse& response);
void rotate_ca(Replica& replica, uint64_t cert_expiry_seconds, StatusDone done);
void set_certificate_grace(Replica& replica, uint64_t seconds, StatusDone done);

// On the leader, finishes a rotation when all nodes have a certificate from the new root. It also
// warns about down nodes that delay a rotation or whose certificates have expired, because those
// nodes cannot report anything themselves.
class CaSupervisor {
 public:
  CaSupervisor(Strand& strand, Clock& clock, Replica& replica)
      : clock_(clock), replica_(replica), timer_(strand.make_timer()) {}

  // Plans the next check. Call it at the start, and when the cluster object changes.
  void schedule();
  void stop();

 private:
  void check();
  void finish_rotation(const CaRotation& rotation);

  Clock& clock_;
  Replica& replica_;
  std::unique_ptr<Timer> timer_;
  Instant next_check_ = Instant::max();
  health::Source health_;
  bool finishing_ = false;
  Lifetime lifetime_;
};

}  // namespace shoal::manager
