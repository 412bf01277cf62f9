// PathWalk reads the kernel's state along the path that a packet takes out of a workload's network
// namespace, as far as this host decides it. It serves both ends of a flow: the source's requests
// and the target's replies.
//
// Thread rule: one thread, which is in the host's namespace.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "diagnose/observe/kernel_lookups.h"
#include "diagnose/observe/trace/firewall_hops.h"
#include "diagnose/verdict/trace/overlay_hops.h"

namespace shoal::diagnose {

using HopList = google::protobuf::RepeatedPtrField<diagnose::Hop>;

// A network namespace with its links, and for an overlay with its tables.
struct NamespaceView {
  vxlan::NamespaceFd space;
  vxlan::NetlinkSocket socket;
  vxlan::NamespaceState state;

  static Result<NamespaceView> open(vxlan::NamespaceFd space, bool is_overlay = false);
};

// Returns the first packet of a flow, without interfaces. Port 0 stands for an ICMP echo.
vxlan::SamplePacket first_packet(const std::optional<Ip>& source, const HostPort& destination,
                                 bool udp);
vxlan::SamplePacket reply_packet(vxlan::SamplePacket packet);

class PathWalk {
 public:
  PathWalk(const TraceSubject& subject, NamespaceView& inside, NamespaceView& host)
      : subject_(subject), inside_(inside), host_(host) {}

  // Each of these appends hops to `out`. A false or empty result means that a hop has failed.
  std::optional<RouteAnswer> route(const RouteQuery& query, agent::DestinationTrace& out);
  bool bridge_port(const TracedEndpoint& endpoint, HopList& out);
  // `packet.out` is the interface that route() chose.
  void beyond_interface(const RouteAnswer& route, const vxlan::SamplePacket& packet,
                        agent::DestinationTrace& out);
  // Checks the packet and its reply against the rules of the workload's namespace.
  void own_firewall(vxlan::FirewallQuery::Path path, const vxlan::SamplePacket& packet,
                    HopList& out);
  // Fills in the firewall hops, which are placeholders until then.
  void finish() { firewalls_.run(subject_); }

  const TracedEndpoint* endpoint_of(const vxlan::Link& link) const;
  // Returns the network's MTU, or 0 for an endpoint without a port. Call bridge_port() first.
  uint32_t port_mtu(const TracedEndpoint& endpoint) const;
  bool is_published(const vxlan::SamplePacket& packet) const;

 private:
  using Checks = std::vector<FirewallCheck>;

  Result<NamespaceView*> overlay_of(const TracedEndpoint& endpoint);
  bool own_neighbor_entry(const RouteAnswer& route, const Ip& address, const Mac& mac,
                          HopList& out);
  void through_overlay(const TracedEndpoint& endpoint, const RouteAnswer& route,
                       const vxlan::SamplePacket& packet, agent::DestinationTrace& out);
  void through_underlay(const TracedEndpoint& endpoint, const OverlayHops& overlay, const Ip& vtep,
                        Checks& checks, agent::DestinationTrace& out);
  void through_host(const TracedEndpoint& endpoint, const RouteAnswer& route,
                    vxlan::SamplePacket packet, HopList& out);
  void across_bridge(const TracedEndpoint& endpoint, const AddressOwner& owner,
                     const vxlan::SamplePacket& packet, HopList& out);
  void add_bridged_checks(const NamespaceView& view, const std::string& from, const std::string& to,
                          vxlan::SamplePacket packet, Checks& checks) const;
  void add_checks(const NamespaceView& view, vxlan::FirewallQuery query, Checks& checks) const;
  void add_firewall_hop(const char* name, Checks checks, HopList& out);

  const TraceSubject& subject_;
  NamespaceView& inside_;
  NamespaceView& host_;
  std::map<NetworkId, NamespaceView> overlays_;
  FirewallHops firewalls_;
};

}  // namespace shoal::diagnose
