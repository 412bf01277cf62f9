#include "node/address/host_watch.h"

#include <linux/rtnetlink.h>

#include <algorithm>
#include <map>
#include <utility>

#include "base/runtime/log.h"
#include "base/runtime/system_ports.h"
#include "diagnose/observe/host.h"
#include "model/nat.h"
#include "node/address/addresses.h"
#include "vxlan/netlink/dump.h"
#include "vxlan/netlink/floating_ip.h"
#include "worker/host/hostnet/forwarding_claim.h"

namespace shoal::node {
namespace {

// An address, before its link is known.
struct ListedAddress {
  int link = 0;
  Prefix prefix;
  std::string label;
  bool stable = false;  // It is neither temporary nor deprecated.
};

std::optional<ListedAddress> parse_listed(const nlmsghdr* message) {
  if (message->nlmsg_type != RTM_NEWADDR || vxlan::is_floating_ip(message)) return std::nullopt;
  const auto& header = *static_cast<const ifaddrmsg*>(nlmsg_data(message));
  const auto attributes = vxlan::Attributes::of<ifaddrmsg>(message);
  // On a point-to-point link IFA_ADDRESS is the peer's address.
  std::optional<Ip> ip = attributes.ip(IFA_LOCAL);
  if (!ip) ip = attributes.ip(IFA_ADDRESS);
  if (!ip || ip->is_link_local() || ip->is_loopback()) return std::nullopt;
  // A socket cannot bind an address before duplicate address detection has succeeded.
  if ((header.ifa_flags & (IFA_F_TENTATIVE | IFA_F_DADFAILED)) != 0) return std::nullopt;
  // For IPv4 the same bit marks a secondary address.
  const bool temporary = ip->is_v6() && (header.ifa_flags & IFA_F_TEMPORARY) != 0;
  const bool deprecated = (header.ifa_flags & IFA_F_DEPRECATED) != 0;
  return ListedAddress{static_cast<int>(header.ifa_index),
                       {*ip, header.ifa_prefixlen},
                       attributes.string(IFA_LABEL),
                       !temporary && !deprecated};
}

// The host has a link for each endpoint, so this reads only the links that have an address, and
// puts their indexes into `indexes`.
Result<std::vector<AssignedAddress>> dump_assigned(vxlan::NetlinkSocket& socket,
                                                   std::set<int>& indexes) {
  std::vector<ListedAddress> listed;
  vxlan::Message request(RTM_GETADDR, 0, ifaddrmsg{});
  SHOAL_TRY(socket.dump(
      request, "list addresses",
      [&](const nlmsghdr* message) {
        if (auto address = parse_listed(message)) listed.push_back(*std::move(address));
      },
      [&] { listed.clear(); }));
  indexes.clear();
  std::map<int, vxlan::Link> links;
  std::vector<AssignedAddress> out;
  for (const ListedAddress& address : listed) {
    if (indexes.insert(address.link).second) {
      Result<vxlan::Link> link = vxlan::get_link(socket, address.link);
      if (!link && link.error().code != ErrorClass::kNotFound) return link.error();
      if (link && link->up) links.emplace(address.link, *std::move(link));
    }
    const auto found = links.find(address.link);
    if (found == links.end()) continue;
    const vxlan::Link& link = found->second;
    const bool alias = !address.label.empty() && address.label != link.name;
    const bool own = vxlan::carries_mark(link) || manager::is_virtual(address.prefix.ip);
    out.push_back({link.name, address.prefix, link.mtu, address.stable && !alias && !own});
  }
  return out;
}

}  // namespace

Result<AdvertiseChoice> resolve_advertise(const std::string& text, uint16_t default_port) {
  const std::vector<InterfaceAddress> addresses = SHOAL_TRY(diagnose::interface_addresses());
  const std::string host = text.substr(0, text.rfind(':'));
  if (!is_dns_name(host) ||
      std::ranges::count(addresses, host, &InterfaceAddress::interface) != 0) {
    return AdvertiseChoice{SHOAL_TRY(choose_advertise(addresses, text, default_port))};
  }
  const Result<std::vector<HostPort>> found = diagnose::resolve_remote(text, default_port);
  if (!found) return invalid_argument("--advertise-addr: " + found.error().message);
  // IPv4 addresses sort first.
  const Result<HostPort> usable =
      choose_advertise({}, std::ranges::min(*found).str(), default_port);
  if (!usable) return usable.error().wrap("cannot advertise " + host);
  return AdvertiseChoice{*usable, host};
}

Result<std::unique_ptr<HostWatch>> HostWatch::open() {
  auto socket = SHOAL_TRY(vxlan::NetlinkSocket::open_here());
  auto monitor = SHOAL_TRY(
      vxlan::NetlinkMonitor::open_here({RTNLGRP_LINK, RTNLGRP_IPV4_IFADDR, RTNLGRP_IPV6_IFADDR}));
  std::unique_ptr<HostWatch> watch(new HostWatch(std::move(socket), std::move(monitor)));
  watch->network_.addresses = SHOAL_TRY(dump_assigned(watch->socket_, watch->links_));
  return watch;
}

bool HostWatch::read_notifications(std::set<int>& shrunk) {
  bool relevant = false;
  const bool complete = monitor_.read_each([&](const nlmsghdr* message) {
    if (message->nlmsg_type == RTM_NEWLINK || message->nlmsg_type == RTM_DELLINK) {
      relevant |= links_.contains(static_cast<const ifinfomsg*>(nlmsg_data(message))->ifi_index);
    } else {
      const auto& address = *static_cast<const ifaddrmsg*>(nlmsg_data(message));
      if (address.ifa_family == AF_INET6 && address.ifa_scope == RT_SCOPE_LINK) return;
      relevant = true;
      if (message->nlmsg_type == RTM_DELADDR) shrunk.insert(static_cast<int>(address.ifa_index));
    }
  });
  return relevant || !complete;
}

const HostNetwork& HostWatch::network(const Identity& identity) {
  if (std::set<int> shrunk; read_notifications(shrunk) || stale_) {
    auto addresses = dump_assigned(socket_, links_);
    const bool was_stale = std::exchange(stale_, !addresses.ok());
    if (addresses) {
      network_.addresses = *std::move(addresses);
    } else if (!was_stale) {
      log::warn("node", "cannot read the host's addresses error={}", addresses.error().message);
    }
    // An interface that is still in use has given up an address, such as a floating IP.
    if (std::ranges::any_of(shrunk, [this](int link) { return links_.contains(link); })) {
      worker::note_lost_address(SystemClock().now());
    }
  }
  network_.sources.clear();
  // Routes only matter for an address that the host does not have.
  const bool listening =
      identity.listen.ip.is_unspecified() || network_.find(identity.listen.ip) != nullptr;
  if (listening && network_.find(identity.advertise.ip) != nullptr &&
      network_.find(identity.data_path) != nullptr) {
    return network_;
  }
  std::vector<HostPort> remotes = identity.managers;
  std::erase(remotes, identity.advertise);
  // The only manager has no other node's address here. Its own usually leads to the default route.
  remotes.push_back(identity.advertise);
  remotes.push_back({identity.data_path, identity.advertise.port});
  for (const HostPort& remote : remotes) {
    if (const Result<Ip> source = diagnose::address_towards(remote))
      network_.sources.push_back(*source);
  }
  return network_;
}

bool HostWatch::take_lost_sibling(const Ip& source) {
  const bool lost = std::ranges::any_of(siblings_, [this](const AssignedAddress& each) {
    return network_.find(each.prefix.ip) == nullptr;
  });
  siblings_ = network_.addresses;
  std::erase_if(siblings_,
                [&](const AssignedAddress& each) { return !each.prefix.contains(source); });
  return lost;
}

void HostWatch::resolve_names(const Identity& identity, Instant now) {
  constexpr Duration kMaxAge = std::chrono::seconds(10);
  network_.names.clear();
  for (const std::string& name : std::set{identity.advertise_name, settings_.advertise}) {
    if (!is_dns_name(name)) continue;
    const std::string text = name + ":" + std::to_string(identity.advertise.port);
    for (const HostPort& each : names_.get(text, kMaxAge, now))
      network_.names[name].push_back(each.ip);
  }
}

Identity HostWatch::follow(Identity identity, Instant now) {
  const Addressing before = static_cast<const Addressing&>(identity);
  resolve_names(identity, now);
  const HostNetwork& host = network(identity);
  const Underlay underlay = underlay_of(identity, host);
  if (host.find(underlay.source) == nullptr || host.find(underlay.vtep) == nullptr) {
    worker::note_lost_address(now);
  }
  health_.set(tracker_.follow(identity, settings_, host, now));
  std::ranges::replace(identity.managers, before.advertise, identity.advertise);
  const auto note_change = [now](const char* kind, const Ip& from, const Ip& to) {
    if (from == to) return;
    worker::note_lost_address(now);
    log::info("node", "this node's address changed kind={} old={} new={}", kind, from.str(),
              to.str());
  };
  note_change("advertise", before.advertise.ip, identity.advertise.ip);
  note_change("data-path", before.data_path, identity.data_path);
  note_change("listen", before.listen.ip, identity.listen.ip);
  return identity;
}

void HostWatch::note_probes(const Identity& identity, uint64_t probes, Instant now) {
  if (probes > probes_) tracker_.reached(identity.advertise.ip, now);
  probes_ = probes;
}

void HostWatch::reset() {
  tracker_ = {};
  probes_ = 0;
  health_.clear();
}

}  // namespace shoal::node
