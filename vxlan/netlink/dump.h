// Dumps of a namespace as model values. Only what the planner looks at is kept: neighbours of VXLAN
// devices and permanent ones of bridges, forwarding entries of VXLAN devices and of bridge ports,
// routes of the main table that are on-link or ours.
#pragma once

#include "vxlan/model/model.h"
#include "vxlan/netlink/socket.h"

namespace shoal::vxlan {

Result<std::vector<Link>> dump_links(NetlinkSocket& socket);
// Returns every address with the index of its link.
Result<std::vector<std::pair<int, Prefix>>> dump_addresses(NetlinkSocket& socket);
// Returns the routes of the main table through `link` that are on-link or Shoal's.
Result<std::vector<Route>> dump_link_routes(NetlinkSocket& socket, const Link& link);
// Links, forwarding entries and neighbours: an overlay namespace.
Result<NamespaceState> dump_overlay(NetlinkSocket& socket);
// All links; addresses and routes of the links that carry `alias` only.
Result<NamespaceState> dump_inside(NetlinkSocket& socket, const std::string& alias);
// All links; addresses of those that carry our mark, and routes of those that have a parent too:
// the host's namespace.
Result<NamespaceState> dump_marked(NetlinkSocket& socket);
// The link that holds `ip`, or kNotFound.
Result<Link> find_link_with_address(NetlinkSocket& socket, const Ip& ip);
// What the main table sends somewhere: destinations of unicast routes of both families, without
// default routes. Those through bridges of ours count, because no overlay may get a subnet that a
// host has for itself. Routes into overlays, and those through the interface `except_link`, are
// left out. An `onlink` gateway counts as a destination.
Result<std::vector<Prefix>> dump_destinations(NetlinkSocket& socket,
                                              std::string_view except_link = "");
// One link by name, or kNotFound.
Result<Link> get_link(NetlinkSocket& socket, const std::string& name);
// One link by index, or kNotFound.
Result<Link> get_link(NetlinkSocket& socket, int index);

}  // namespace shoal::vxlan
