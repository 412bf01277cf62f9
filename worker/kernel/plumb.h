// One endpoint made as it should be: its veth pair, the interface inside, carrier, announcement,
// and the way to its resolver. What overlays and the host's own bridges have in common. Called on
// the thread that owns the handle.
#pragma once

#include <functional>
#include <string>

#include "vxlan/netlink/apply.h"
#include "vxlan/plan/op.h"
#include "worker/kernel/handles.h"

namespace shoal::worker {

// Where its port is: an overlay's namespace or the host's. `endpoint*` are filled in.
struct Plumbing {
  vxlan::Places places;
  // Applies a plan, and counts and logs it.
  std::function<Status(const vxlan::Plan&, const vxlan::Places&)> run;
  // Whether to announce the addresses of an interface that was changed.
  bool announce = true;
  std::string run_dir{};  // for the ProvidedFile
};

// `seen`: the port and its entries, seen or believed. Sets `handle.ifname`. True when anything was
// changed; frames pass then.
Result<bool> plumb(const vxlan::DesiredEndpoint& wanted, const vxlan::NamespaceState& seen,
                   const Plumbing& plumbing, EndpointHandle& handle);

// The same for an endpoint that is handed over (vxlan/plan/plan_handover.h). It creates the pair if
// `seen` has no port. `handle` is null while the container's namespace is unknown. A pass that the
// runtime's own changes interrupt leaves `handover.applied` empty, and is no error.
Result<bool> plumb_handed_over(const vxlan::DesiredEndpoint& wanted,
                               const vxlan::NamespaceState& seen, const Plumbing& plumbing,
                               const vxlan::NamespaceFd& host, EndpointHandle* handle,
                               Handover& handover);

// As plumb(), for an endpoint that has its loopback alone.
Result<bool> raise_loopback(const EndpointId& id, const Plumbing& plumbing, EndpointHandle& handle);

// Takes an endpoint out of its namespace's ProvidedFile. `handle` is null if none is open.
void forget_provided(const std::string& run_dir, const DepartedEndpoint& departed,
                     EndpointHandle* handle);

// Leads DNS to `port` of the namespace's 127.0.0.11; 0: no longer. The rules are looked at when
// they may have changed: on a notification, or with `look` if they are not watched. True when they
// were.
Result<bool> lead_dns(uint16_t port, bool look, EndpointHandle& handle);

}  // namespace shoal::worker
