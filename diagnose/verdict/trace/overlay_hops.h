// Follows a frame through a dump of an overlay's namespace (vxlan/model/model.h). No IO.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "diagnose/verdict/trace/subject.h"
#include "vxlan/model/model.h"

namespace shoal::diagnose {

struct OverlayHops {
  std::vector<diagnose::Hop> hops;  // "neighbor" and "fdb", up to the first failure
  std::optional<Mac> mac;
  std::string port;  // the bridge port by which the frame leaves
  std::optional<Ip> vtep;
  std::optional<vxlan::VxlanConfig> vxlan;  // not set for the tunnel
};

// Returns the hop "bridge" for the endpoint's own port. `links` are those of the bridge's
// namespace.
diagnose::Hop judge_bridge_port(const TraceSubject& subject, const TracedEndpoint& endpoint,
                                const vxlan::NamespaceState& links);

OverlayHops follow_overlay(const TraceSubject& subject, const TracedEndpoint& from,
                           const vxlan::NamespaceState& overlay, const Ip& address);

}  // namespace shoal::diagnose
