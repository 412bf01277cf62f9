// Ipv4Fallback runs the routing mesh on IPv4 alone where the dual-stack ingress network cannot
// carry IPv6: the kernel has none, or the underlay leaves less than IPv6's minimum MTU. Published
// ports then refuse IPv6 clients, which fall back to IPv4.
//
// Used on the thread of the ingress' reconcile loop.
#pragma once

#include <string>
#include <utility>

#include "base/runtime/health.h"
#include "worker/service/ingress/ingress_state.h"

namespace shoal::worker {

class Ipv4Fallback {
 public:
  explicit Ipv4Fallback(std::string run_dir) : run_dir_(std::move(run_dir)) {}

  // Takes a new state, and returns the part of it that this host can have.
  IngressState filter(IngressState state);

  // Reads the MTU of the ingress network, if `look` is set or it is unknown. Returns true if
  // filtered() has changed.
  bool review(bool look);
  IngressState filtered();
  // Whether the mesh refuses IPv6 clients.
  bool applies() const;
  // True if the last review() saw the MTU cross IPv6's minimum. The kernel has then discarded the
  // IPv6 settings and neighbors of the host's ingress interface.
  bool crossed() const { return crossed_; }

 private:
  const std::string run_dir_;
  IngressState state_;
  NetworkId measured_;  // the network whose MTU is known
  bool too_narrow_ = false;
  bool crossed_ = false;
  // Unchanged services must stay the same objects, so only the changes are filtered.
  PublishedServices unfiltered_;
  PublishedServices services_;
  health::Source health_;
};

}  // namespace shoal::worker
