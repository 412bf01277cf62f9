#include "worker/service/ingress/passage.h"

// As in vxlan/netlink: libc's headers first.
#include <net/if.h>
//
#include <linux/if_link.h>
#include <linux/neighbour.h>
#include <linux/rtnetlink.h>

#include <algorithm>
#include <utility>

#include "base/types/list_changes.h"
#include "vxlan/filter/filter.h"
#include "vxlan/filter/ingress_table.h"
#include "vxlan/netlink/apply.h"
#include "vxlan/netlink/child_link.h"
#include "vxlan/netlink/dump.h"
#include "vxlan/netlink/message.h"
#include "worker/kernel/rule_plan.h"
#include "worker/types/frame_size.h"
#include "worker/types/state.h"

namespace shoal::worker {
namespace {

using vxlan::Link;
using vxlan::Message;
using vxlan::NetlinkSocket;

const std::string kLink(vxlan::kIngressLink);
// Not the mark that tells what the host's other plane owns ("shoal:").
constexpr std::string_view kAlias = "shoal-ingress:";

std::string alias_of(const NetworkId& network) { return std::string(kAlias) + network.str(); }

std::vector<Family> families_of(const std::vector<Prefix>& subnets) {
  std::vector<Family> out;
  for (const Family family : {Family::kV4, Family::kV6}) {
    if (std::any_of(subnets.begin(), subnets.end(),
                    [&](const Prefix& subnet) { return subnet.ip.family() == family; })) {
      out.push_back(family);
    }
  }
  return out;
}

// The host's link of that name; nothing when there is none.
Result<std::optional<Link>> find(NetlinkSocket& socket) {
  Result<Link> link = vxlan::get_link(socket, kLink);
  if (link.ok()) return std::optional(*std::move(link));
  if (link.error().code == ErrorClass::kNotFound) return std::optional<Link>();
  return link.error();
}

// Its alias is said last, of what is complete.
Status raise(NetlinkSocket& socket, int index, const Passage::Wanted& wanted, uint32_t mtu) {
  ifinfomsg header{};
  header.ifi_index = index;
  header.ifi_flags = IFF_UP;
  header.ifi_change = IFF_UP;
  Message message(RTM_NEWLINK, NLM_F_ACK, header);
  message.put_u32(IFLA_MTU, mtu);
  if (wanted.gate.tunnel) message.put_u32(IFLA_GSO_MAX_SIZE, tunnel_gso_size(mtu));
  message.put_string(IFLA_IFALIAS, alias_of(wanted.network));
  return socket.request(message, "bring up " + kLink);
}

// No address; answers come back the way they are routed, and what 127.0.0.1 sends may leave by it.
Status set_sysctls() {
  const std::string v4 = "net/ipv4/conf/" + kLink;
  const std::string v6 = "net/ipv6/conf/" + kLink;
  SHOAL_TRY(vxlan::write_sysctl(v6 + "/disable_ipv6", "0", true));
  SHOAL_TRY(vxlan::write_sysctl(v6 + "/addr_gen_mode", "1", true));
  SHOAL_TRY(vxlan::write_sysctl(v6 + "/accept_ra", "0", true));
  SHOAL_TRY(vxlan::write_sysctl(v4 + "/arp_ignore", "1", false));
  SHOAL_TRY(vxlan::write_sysctl(v4 + "/src_valid_mark", "1", false));
  return vxlan::write_sysctl(v4 + "/route_localnet", "1", false);
}

bool is_complete(const Link& link, const Passage::Wanted& wanted) {
  return link.kind == vxlan::LinkKind::kMacvlan && link.alias == alias_of(wanted.network) &&
         link.up && link.mac == wanted.gate.mac;
}

// The kernel lowers its MTU with the bridge's, and raises it never.
bool is_sized(const Link& link, const OwnGate& gate, uint32_t mtu) {
  return link.mtu == mtu && (!gate.tunnel || link.gso_max_size == tunnel_gso_size(mtu));
}

// A dump would walk the entries of all namespaces of the machine.
Result<bool> has_permanent_neighbour(NetlinkSocket& socket, int link, const Ip& ip,
                                     const Mac& mac) {
  ndmsg header{};
  header.ndm_family = ip.is_v4() ? AF_INET : AF_INET6;
  header.ndm_ifindex = link;
  Message request(RTM_GETNEIGH, 0, header);
  request.put_ip(NDA_DST, ip);
  bool found = false;
  const Status read = socket.get(request, "look up a neighbor", [&](const nlmsghdr* answer) {
    const auto* const entry = static_cast<const ndmsg*>(nlmsg_data(answer));
    found = (entry->ndm_state & NUD_PERMANENT) != 0 &&
            vxlan::Attributes::of<ndmsg>(answer).mac(NDA_LLADDR) == mac;
  });
  if (!read.ok() && read.error().code != ErrorClass::kNotFound) return read.error();
  return found;
}

}  // namespace

Result<NetlinkSocket*> Passage::socket(const vxlan::NamespaceFd& host) {
  if (!socket_) socket_.emplace(SHOAL_TRY(NetlinkSocket::open(host)));
  return &*socket_;
}

Result<Passage::Overlay> Passage::open(const NetworkId& network) const {
  vxlan::NamespaceFd space =
      SHOAL_TRY(vxlan::NamespaceFd::open(run_dir_ + "/netns/" + vxlan::namespace_name(network)));
  NetlinkSocket inside = SHOAL_TRY(NetlinkSocket::open(space));
  Link bridge = SHOAL_TRY(vxlan::get_link(inside, std::string(vxlan::kBridgeName)));
  return Overlay{std::move(space), std::move(inside), std::move(bridge)};
}

Status Passage::make(const vxlan::NamespaceFd& host, const Wanted& wanted, Overlay& overlay) {
  Link link{.name = kLink, .kind = vxlan::LinkKind::kMacvlan};
  link.mac = wanted.gate.mac;
  link.mtu = overlay.bridge.mtu;
  link.parent = vxlan::ParentConfig{std::string(vxlan::kBridgeName), MACVLAN_MODE_PRIVATE};
  SHOAL_TRY(vxlan::make_child(overlay.socket, link, overlay.bridge.index, &host));
  SHOAL_TRY(vxlan::run_in_namespace(host, set_sysctls));
  listing_.clear();
  SHOAL_TRY(stand_table(overlay));
  const int index = SHOAL_TRY(vxlan::get_link(*socket_, kLink)).index;
  return raise(*socket_, index, wanted, overlay.bridge.mtu);
}

// A process's first writing is no change that anybody made necessary.
Result<size_t> Passage::stand_table(const Overlay& overlay) {
  const bool first = listing_.empty();
  const std::vector<vxlan::TableId> tables = vxlan::gate_tables(hook_);
  if (!first && SHOAL_TRY(vxlan::list_rules(overlay.space, tables)) == listing_) return 0U;
  listing_ = SHOAL_TRY(vxlan::run_rules(overlay.space, vxlan::render_gate_table(hook_), tables));
  return first ? 0U : 1U;
}

// Its routes go with it. The network may have gone before.
Status Passage::take_away(const Link& link) {
  ifinfomsg header{};
  header.ifi_index = link.index;
  Message message(RTM_DELLINK, NLM_F_ACK, header);
  SHOAL_TRY(socket_->request(message, "remove " + kLink));
  if (!link.alias.starts_with(kAlias)) return ok_status();
  Result<Overlay> overlay = open(NetworkId(link.alias.substr(kAlias.size())));
  if (!overlay.ok()) return ok_status();
  SHOAL_TRY(vxlan::run_rules(overlay->space, vxlan::render_gate_removal(hook_), {}));
  return vxlan::delete_own_mac(overlay->socket, overlay->bridge.index, link.mac);
}

// None is removed. A connection may have been led to a task that goes at this moment: without its
// MAC the client would be told that there is no such host, where asking again helps.
Status Passage::add_neighbours(const Neighbours& wanted) {
  vxlan::Plan plan;
  for (const auto* const fresh : list_changes(neighbours_, wanted).added) {
    plan.push_back({vxlan::Place::kOverlay, vxlan::PutNeigh{{kLink, fresh->first, fresh->second}}});
  }
  neighbours_.clear();
  SHOAL_TRY(vxlan::apply(plan, {.overlay = &*socket_}));
  neighbours_ = wanted;
  return ok_status();
}

Result<size_t> Passage::restore_neighbours(int link) {
  constexpr size_t kChecksPerPass = 64;
  for (size_t left = std::min(kChecksPerPass, neighbours_.size()); left > 0; --left) {
    const auto& [ip, mac] = neighbours_.at(next_checked_++ % neighbours_.size());
    if (SHOAL_TRY(has_permanent_neighbour(*socket_, link, ip, mac))) continue;
    SHOAL_TRY(add_neighbours(std::exchange(neighbours_, {})));
    return 1U;
  }
  return 0U;
}

Result<vxlan::RuleChanges> Passage::keep_rules(const std::vector<Prefix>& subnets) {
  const PolicyRules present = SHOAL_TRY(vxlan::dump_rules(*socket_));
  health_.set(subnets.empty() ? std::vector<HealthWarning>() : find_capturing_rules(present));
  return vxlan::sync_rules(*socket_, present, plan_mesh_rules(present, families_of(subnets)),
                           is_mesh_rule);
}

Result<size_t> Passage::restore_routing(const Wanted& wanted, int link) {
  size_t ops = SHOAL_TRY(keep_rules(wanted.subnets)).restored() ? 1 : 0;
  for (const Prefix& subnet : wanted.subnets) {
    if (SHOAL_TRY(vxlan::restore_route(*socket_, kIngressTableNumber, subnet, link))) ++ops;
  }
  return ops;
}

Result<size_t> Passage::update(const Wanted& wanted, bool routing_changed) {
  if (neighbours_ != wanted.neighbours) SHOAL_TRY(add_neighbours(wanted.neighbours));
  if (!routing_changed) return 0U;
  const std::optional<Link> link = SHOAL_TRY(find(*socket_));
  if (!link || !is_complete(*link, wanted)) return not_found(kLink + " was changed or removed");
  const size_t ops = SHOAL_TRY(restore_routing(wanted, link->index));
  // An interface that was down for a moment has lost its neighbor entries with its routes.
  return ops == 0 ? ops : ops + SHOAL_TRY(restore_neighbours(link->index));
}

Result<size_t> Passage::ensure(const vxlan::NamespaceFd& host, const Wanted& wanted, bool look) {
  const bool routing_changed = std::exchange(routing_changed_, false);
  if (!look && applied_ && applied_->network == wanted.network &&
      applied_->subnets == wanted.subnets && applied_->gate == wanted.gate) {
    if (Result<size_t> updated = update(wanted, routing_changed); updated.ok()) return updated;
  }
  NetlinkSocket& outside = *SHOAL_TRY(socket(host));
  applied_.reset();
  Overlay overlay = SHOAL_TRY(open(wanted.network));
  size_t ops = 0;
  std::optional<Link> link = SHOAL_TRY(find(outside));
  if (link && !is_complete(*link, wanted)) {
    SHOAL_TRY(take_away(*link));
    link.reset();
  }
  SHOAL_TRY(vxlan::put_own_mac(overlay.socket, overlay.bridge.index, wanted.gate.mac));
  if (!link) {
    neighbours_.clear();
    SHOAL_TRY(make(host, wanted, overlay));
    link = SHOAL_TRY(vxlan::get_link(outside, kLink));
    ++ops;
  } else if (look || listing_.empty()) {
    ops += SHOAL_TRY(stand_table(overlay));
  }
  if (!is_sized(*link, wanted.gate, overlay.bridge.mtu)) {
    SHOAL_TRY(raise(outside, link->index, wanted, overlay.bridge.mtu));
  }
  SHOAL_TRY(add_neighbours(wanted.neighbours));
  if (look) ops += SHOAL_TRY(restore_neighbours(link->index));
  SHOAL_TRY(keep_rules(wanted.subnets));
  for (const Prefix& subnet : wanted.subnets) {
    SHOAL_TRY(vxlan::put_route(outside, kIngressTableNumber, subnet, {}, link->index));
  }
  applied_ = Wanted{wanted.network, wanted.subnets, wanted.gate, {}};
  return ops;
}

Result<size_t> Passage::remove(const vxlan::NamespaceFd& host, bool look) {
  if (!look && !applied_) return 0U;
  NetlinkSocket& outside = *SHOAL_TRY(socket(host));
  const std::optional<Link> link = SHOAL_TRY(find(outside));
  SHOAL_TRY(keep_rules({}));
  // It may have gone with the network.
  if (!link && !applied_) return 0U;
  if (link) SHOAL_TRY(take_away(*link));
  applied_.reset();
  return 1U;
}

}  // namespace shoal::worker
