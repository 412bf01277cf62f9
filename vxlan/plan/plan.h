// The difference between desired and observed, as ordered ops.
//
// Applying the plan to the observed state gives the desired state, and planning again gives no ops
// (plan_test.cc proves both against a model kernel). Order: a device is configured before it is up;
// a MAC has its VTEP before an IP points at the MAC, and loses it after; an endpoint's interface is
// complete before its port lets a frame through. What does not carry our mark is never in an op.
#pragma once

#include "base/types/result.h"
#include "vxlan/model/model.h"
#include "vxlan/plan/op.h"
#include "vxlan/plan/provided.h"

namespace shoal::vxlan {

// Whether what is ours but not desired is removed. Kept until the worker knows its whole state.
enum class Prune : bool { kNo, kYes };

// br0, vxlan0 or tunnel0, remote FDB entries and neighbours; with kYes also ports of endpoints that
// are not desired. An uplink that is not desired goes first, even with kNo, and an encrypted
// overlay loses every VXLAN device in clear, whoever made it. When the two uplinks swap their
// roles, the new sender has its entries before the old one loses any.
Plan plan_overlay(const DesiredOverlay& desired, const NamespaceState& observed, Prune prune);

// The veth pair, its port and the interface inside; or the link upon its parent, which is looked
// for in `observed.overlay`. kAlreadyExists when the asked-for name is taken by an interface that
// is not this endpoint's, naming it; kUnavailable when the parent is not there.
// The workload's changes stay, which needs `provided` (provided.h), and so does its lower MTU
// (endpoint_mtu.h). `applied_mtu` is the network's MTU as the caller last applied it, or 0 if the
// caller does not know it.
Result<Plan> plan_endpoint(const DesiredEndpoint& desired, const ObservedEndpoint& observed,
                           uint32_t applied_mtu = 0, Provided* provided = nullptr);

// Takes every VXLAN device away.
Plan plan_remove_clear(const NamespaceState& overlay);

// Takes the endpoint's port away, and with it its interface.
Plan plan_remove_endpoint(const EndpointId& endpoint, const NamespaceState& overlay);
// The same for one without a port, given the links of its own namespace.
Plan plan_remove_child(const EndpointId& endpoint, const std::vector<Link>& inside);

}  // namespace shoal::vxlan
