#include "worker/service/ingress/return_paths.h"

#include <netinet/in.h>

#include <algorithm>

#include "base/runtime/log.h"
#include "base/types/list_changes.h"
#include "vxlan/filter/elements.h"
#include "vxlan/filter/filter.h"
#include "vxlan/netlink/dump.h"
#include "vxlan/netlink/marked_route.h"
#include "worker/kernel/namespace_check.h"
#include "worker/kernel/rule_plan.h"
#include "worker/service/ingress/gate_routes.h"

namespace shoal::worker {
namespace {

using vxlan::ElementChange;
using vxlan::IngressGate;

// After the rule of the default table (32767): what finds no other way. Without it the kernel
// refuses an answer of UDP before the packet filter could tell its way.
constexpr uint32_t kLastPriority = 33000;
// Nobody has it: egress puts in the gate's.
const Mac kNobody({0x02, 0x53, 0, 0, 0, 0});
constexpr vxlan::TableId kTables[] = {{vxlan::TableFamily::kInet, vxlan::kIngressTable},
                                      {vxlan::TableFamily::kNetdev, vxlan::kIngressTable},
                                      {vxlan::TableFamily::kInet, vxlan::kHeardTable}};

// What each namespace has for an answer to be routed. Here, in the namespace.
Status set_sysctls(const vxlan::ReturnTables& tables) {
  // Whether a client is where a packet came from is asked with the packet's mark.
  SHOAL_TRY(vxlan::write_sysctl("net/ipv4/conf/" + tables.ifname + "/src_valid_mark", "1", false));
  // A segment outside the TCP window must be translated like the rest of its connection.
  SHOAL_TRY(vxlan::write_sysctl("net/netfilter/nf_conntrack_tcp_be_liberal", "1", true));
  // Connections that are taken, and refusals, carry it.
  SHOAL_TRY(vxlan::write_sysctl("net/ipv4/tcp_fwmark_accept", "1", false));
  SHOAL_TRY(vxlan::write_sysctl("net/ipv4/fwmark_reflect", "1", false));
  return vxlan::write_sysctl("net/ipv6/fwmark_reflect", "1", true);
}

// The rules precede those of a VPN that runs in the task. `own_rules` lists the gates that need a
// rule each.
Status put_rules(vxlan::NetlinkSocket& socket, const vxlan::ReturnTables& tables,
                 std::span<const IngressGate> own_rules) {
  const PolicyRules present = SHOAL_TRY(vxlan::dump_rules(socket));
  PolicyRules wanted;
  for (const std::optional<Ip>& address : {tables.v4, tables.v6}) {
    if (!address) continue;
    const Family family = address->family();
    const uint32_t priority = leading_priority(present, family);
    // These must precede the common rule, which matches the marks of all gates.
    std::ranges::move(gate_rules(own_rules, family, priority - 1), std::back_inserter(wanted));
    vxlan::PolicyRule rule{.family = family,
                           .priority = kLastPriority,
                           .target = kIngressTableNumber,
                           .protocol = vxlan::kRouteProtocol};
    wanted.push_back(rule);
    rule.priority = priority;
    rule.mark = vxlan::kIngressMark;
    rule.mask = vxlan::kIngressMask;
    wanted.push_back(rule);
  }
  SHOAL_TRY(vxlan::sync_rules(socket, present, wanted, is_mesh_rule));
  return ok_status();
}

Status put_routes(const vxlan::NamespaceFd& space, const vxlan::ReturnTables& tables,
                  std::span<const IngressGate> own_rules) {
  vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open(space));
  const vxlan::Link seen = SHOAL_TRY(vxlan::get_link(socket, tables.ifname));
  const int link = seen.index;
  SHOAL_TRY(put_rules(socket, tables, own_rules));
  // The task has set its interface down. A later pass adds the routes.
  if (!seen.up) return ok_status();
  for (const std::optional<Ip>& address : {tables.v4, tables.v6}) {
    // A task that lowers its MTU below 1280 has no IPv6 on the interface.
    if (!address || (address->is_v6() && (!seen.inet6 || seen.inet6->disabled))) continue;
    const Family family = address->family();
    const Ip& via = vxlan::return_via(family);
    const Prefix all{family == Family::kV4 ? Ip() : Ip::v6({}), 0};
    SHOAL_TRY(vxlan::put_neighbour(socket, link, via, kNobody));
    SHOAL_TRY(vxlan::put_route(socket, kIngressTableNumber, all, via, link));
  }
  return ok_status();
}

std::vector<IngressGate> values_of(const std::map<Ip, IngressGate>& gates) {
  std::vector<IngressGate> out;
  for (const auto& [address, gate] : gates) out.push_back(gate);
  return out;
}

void note_failure(const IngressTask& task, const Status& done, IngressPass& pass) {
  if (done.ok() || done.error().code == ErrorClass::kNotFound) return;
  pass.errors.push_back(done.error().wrap(
      "cannot configure the routing mesh return path of endpoint " + task.id.str()));
}

}  // namespace

void ReturnPaths::want(const PublishedServices& services) {
  if (datagrams_) return;
  const auto [before, after] = PublishedServices::between(services_, services);
  for (const auto& service : after) {
    for (const IngressPort& port : service->ports) {
      datagrams_ = datagrams_ || port.protocol != IPPROTO_TCP;
    }
  }
  if (datagrams_) done_.reset();
  services_ = datagrams_ ? PublishedServices() : services;
}

bool ReturnPaths::is_kept(const IngressTask& task) {
  if (kept_.contains(task.id)) return true;
  const auto space = open_namespace(task.space);
  const auto listing =
      space.ok() ? vxlan::list_rules(space->fd, kTables) : Result<std::string>(space.error());
  if (!listing.ok() || listing->empty()) return false;
  kept_.insert(task.id);
  return true;
}

Status ReturnPaths::put_all_routes(const vxlan::NamespaceFd& space,
                                   const vxlan::ReturnTables& tables) const {
  if (hook_ == vxlan::EgressHook::kAvailable) return put_routes(space, tables, {});
  const std::vector<IngressGate> gates = values_of(gates_);
  SHOAL_TRY(put_gate_routes(space, tables, gates));
  return put_routes(space, tables, gates);
}

Status ReturnPaths::set_up(const IngressTask& task, std::string& listing) {
  const OpenedNamespace space = SHOAL_TRY(open_namespace(task.space));
  SHOAL_TRY(vxlan::run_in_namespace(space.fd, [&] { return set_sysctls(task.tables); }));
  SHOAL_TRY(put_all_routes(space.fd, task.tables));
  const vxlan::nft::Transaction tables =
      vxlan::render_return_tables(task.tables, values_of(gates_), datagrams_, hook_);
  listing = SHOAL_TRY(vxlan::run_rules(space.fd, tables, kTables));
  return ok_status();
}

Status ReturnPaths::change_gates(const IngressTask& task, const GateChanges& changes) const {
  std::vector<ElementChange> arrivals;
  std::vector<ElementChange> departures;
  const auto add = [&](const IngressGate& gate, bool adding) {
    for (auto& each : vxlan::arrival_elements(gate)) {
      arrivals.push_back({adding, std::move(each)});
    }
    departures.push_back({adding, vxlan::departure_element(gate)});
  };
  for (const IngressGate& gate : changes.removed) add(gate, false);
  for (const IngressGate& gate : changes.added) add(gate, true);
  const OpenedNamespace space = SHOAL_TRY(open_namespace(task.space));
  vxlan::NetfilterSocket socket = SHOAL_TRY(vxlan::NetfilterSocket::open(space.fd));
  if (hook_ == vxlan::EgressHook::kAvailable) {
    SHOAL_TRY(socket.change(vxlan::kIngressTable, departures, vxlan::TableFamily::kNetdev));
  } else {
    SHOAL_TRY(delete_gate_routes(space.fd, task.tables, changes.removed));
    SHOAL_TRY(put_gate_routes(space.fd, task.tables, changes.added));
    // A socket caches the common route while its gate is gone. On older kernels a new IPv6 rule
    // does not invalidate that cache, but replacing the route does.
    SHOAL_TRY(put_routes(space.fd, task.tables, values_of(gates_)));
  }
  return socket.change(vxlan::kIngressTable, arrivals);
}

Status ReturnPaths::take_down(const IngressTask& task) const {
  const OpenedNamespace space = SHOAL_TRY(open_namespace(task.space));
  vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open(space.fd));
  SHOAL_TRY(put_rules(socket, {}, {}));
  if (hook_ == vxlan::EgressHook::kMissing) {
    SHOAL_TRY(delete_gate_routes(space.fd, task.tables, values_of(gates_)));
  }
  const auto removed = vxlan::run_rules(space.fd, vxlan::render_return_removal(), {});
  return removed.ok() ? ok_status() : Status(removed.error());
}

Status ReturnPaths::look_at(Task& task, IngressPass& pass) {
  const OpenedNamespace space = SHOAL_TRY(open_namespace(task.wanted.space));
  if (SHOAL_TRY(vxlan::list_rules(space.fd, kTables)) == task.listing) {
    return put_all_routes(space.fd, task.wanted.tables);
  }
  // The kernel deletes the netdev chain with the interface of a task that is being detached.
  vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open(space.fd));
  const Result<vxlan::Link> link = vxlan::get_link(socket, task.wanted.tables.ifname);
  if (!link.ok()) return link.error();
  log::info("ingress", "restored return path changed by another process endpoint={}",
            task.wanted.id.str());
  ++pass.ops;
  return set_up(task.wanted, task.listing);
}

// If two gates have one address, the first in the list counts.
ReturnPaths::GateChanges ReturnPaths::take_gates(const SharedList<IngressGate>& gates) {
  const ListChanges<IngressGate> listed = list_changes(listed_gates_, gates);
  std::set<Ip> addresses;
  for (const IngressGate* const gate : listed.removed) addresses.insert(gate->address);
  for (const IngressGate* const gate : listed.added) addresses.insert(gate->address);
  listed_gates_ = gates;
  GateChanges changes;
  for (const Ip& address : addresses) {
    const auto now = gates.lower_bound(address, &IngressGate::address);
    const bool exists = now != gates.end() && now->address == address;
    if (const auto held = gates_.find(address); held != gates_.end()) {
      if (exists && held->second == *now) continue;
      changes.removed.push_back(held->second);
      gates_.erase(held);
    }
    if (exists) changes.added.push_back(gates_[address] = *now);
  }
  return changes;
}

// A namespace that cannot be changed is set up again.
void ReturnPaths::follow_gates(const IngressState& state, IngressPass& pass) {
  const GateChanges changes = take_gates(state.gates);
  const bool same = changes.removed.empty() && changes.added.empty();
  std::erase_if(tasks_, [&](const auto& item) {
    const bool fits = item.second.datagrams == datagrams_;
    if (same && fits) return false;
    ++pass.ops;
    return !fits || !change_gates(item.second.wanted, changes).ok();
  });
}

void ReturnPaths::follow_tasks(const IngressState& state, IngressPass& pass) {
  std::map<EndpointId, const IngressTask*> wanted;
  for (const IngressTask& task : state.tasks) wanted.emplace(task.id, &task);
  for (auto task = tasks_.begin(); task != tasks_.end();) {
    const auto found = wanted.find(task->first);
    if (found != wanted.end() && *found->second == task->second.wanted) {
      ++task;
      continue;
    }
    note_failure(task->second.wanted, take_down(task->second.wanted), pass);
    task = tasks_.erase(task);
    ++pass.ops;
  }
  follow_gates(state, pass);
  if (state.complete) kept_.clear();
  for (const auto& [id, task] : wanted) {
    if (tasks_.contains(id) || (!state.complete && is_kept(*task))) continue;
    Task made{*task, {}, datagrams_};
    const Status done = set_up(*task, made.listing);
    note_failure(*task, done, pass);
    ++pass.ops;
    // One that is gone is not looked for again.
    if (done.ok() || done.error().code == ErrorClass::kNotFound)
      tasks_.emplace(id, std::move(made));
  }
  done_ = tasks_.size() == wanted.size() ? std::optional(state.tasks) : std::nullopt;
}

void ReturnPaths::apply(const IngressState& state, bool look, IngressPass& pass) {
  if (done_ != state.tasks || listed_gates_ != state.gates) follow_tasks(state, pass);
  if (!look) return;
  auto next = tasks_.upper_bound(looked_);
  const size_t looks = std::max(kLooksPerPass, tasks_.size() / kMaxPassesPerRound);
  for (size_t i = 0; i < std::min(looks, tasks_.size()); ++i, ++next) {
    if (next == tasks_.end()) next = tasks_.begin();
    looked_ = next->first;
    note_failure(next->second.wanted, look_at(next->second, pass), pass);
  }
}

}  // namespace shoal::worker
