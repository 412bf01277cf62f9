#include "worker/kernel/endpoint_watch.h"

#include <linux/rtnetlink.h>

#include <optional>
#include <utility>

#include "base/runtime/log.h"
#include "vxlan/filter/dns_table.h"

namespace shoal::worker {
namespace {

// Up to this many endpoints, sockets of their own cost less than another namespace.
constexpr size_t kMaxOwnListeners = 4;

std::optional<EndpointWatch::Change> change_of_route_message(const nlmsghdr* message) {
  if (message->nlmsg_type != RTM_NEWROUTE && message->nlmsg_type != RTM_DELROUTE) {
    return EndpointWatch::Change::kInterface;
  }
  const auto* const route = static_cast<const rtmsg*>(nlmsg_data(message));
  if (route->rtm_table != RT_TABLE_MAIN) return std::nullopt;
  return EndpointWatch::Change::kRoute;
}

// The tables of services change often, and belong to another thread.
std::optional<EndpointWatch::Change> change_of_rules_message(const nlmsghdr* message) {
  if (vxlan::notified_table(message) != vxlan::kDnsTable) return std::nullopt;
  return EndpointWatch::Change::kDnsRules;
}

}  // namespace

struct EndpointWatch::Listener {
  vxlan::NetlinkMonitor links;
  std::optional<vxlan::NetlinkMonitor> rules;  // none if the kernel lacks nftables
  std::optional<vxlan::NetlinkSocket> ids;     // Only the shared listener assigns IDs.
  uint64_t links_token = 0;
  uint64_t rules_token = 0;
  std::multimap<int, EndpointId> members;  // by namespace ID
};

Result<std::shared_ptr<EndpointWatch::Listener>> EndpointWatch::listen(
    const vxlan::NamespaceFd& space, bool shared) {
  std::shared_ptr<Listener> out;
  SHOAL_TRY(vxlan::run_in_namespace(space, [&]() -> Status {
    vxlan::NetlinkMonitor links = SHOAL_TRY(
        vxlan::NetlinkMonitor::open_here({RTNLGRP_LINK, RTNLGRP_IPV4_IFADDR, RTNLGRP_IPV6_IFADDR,
                                          RTNLGRP_IPV4_ROUTE, RTNLGRP_IPV6_ROUTE}));
    out = std::make_shared<Listener>(Listener{.links = std::move(links)});
    if (shared) {
      SHOAL_TRY(out->links.listen_to_all_namespaces());
      out->ids.emplace(SHOAL_TRY(vxlan::NetlinkSocket::open_here()));
    }
    Result<vxlan::NetlinkMonitor> rules = vxlan::NetlinkMonitor::open_rules_here();
    if (!rules) {
      const bool passing = rules.error().code == ErrorClass::kResourceExhausted;
      return passing ? Status(rules.error()) : ok_status();
    }
    if (shared) SHOAL_TRY(rules->listen_to_all_namespaces());
    out->rules.emplace(std::move(*rules));
    return ok_status();
  }));
  Listener& listener = *out;
  listener.links_token = SHOAL_TRY(watches_.add(listener.links.fd()));
  if (listener.rules) {
    listener.rules_token = SHOAL_TRY(watches_.add(listener.rules->fd()));
    tokens_.emplace(listener.rules_token, &listener);
  }
  tokens_.emplace(listener.links_token, &listener);
  return out;
}

Result<EndpointWatch::Member> EndpointWatch::join_shared(const vxlan::NamespaceFd& space) {
  if (shared_ == nullptr) {
    // The sockets keep this namespace alive.
    const vxlan::NamespaceFd empty = SHOAL_TRY(vxlan::create_anonymous_namespace());
    shared_ = SHOAL_TRY(listen(empty, true));
  }
  std::optional<vxlan::NetlinkSocket>& ids = shared_->ids;
  Result<int> id = internal_error("the listener cannot assign namespace IDs");
  if (ids) id = vxlan::assign_namespace_id(*ids, space);
  if (id) return Member{shared_, *id};
  if (shared_->members.empty()) release(std::exchange(shared_, nullptr));
  return id.error();
}

Result<bool> EndpointWatch::add(const EndpointId& id, const vxlan::NamespaceFd& space) {
  Member member;
  if (may_share_ && (shared_ != nullptr || members_.size() >= kMaxOwnListeners)) {
    Result<Member> joined = join_shared(space);
    if (joined) {
      member = std::move(*joined);
    } else if (joined.error().code != ErrorClass::kResourceExhausted) {
      may_share_ = false;
      log::info("data_plane", "watching each endpoint through its own sockets reason={}",
                joined.error().message);
    }
  }
  if (member.listener == nullptr) member.listener = SHOAL_TRY(listen(space, false));
  member.listener->members.emplace(member.namespace_id, id);
  return members_.emplace(id, std::move(member)).first->second.listener->rules.has_value();
}

void EndpointWatch::remove(const EndpointId& id) {
  auto removed = members_.extract(id);
  if (removed.empty()) return;
  Member& member = removed.mapped();
  auto& members = member.listener->members;
  auto at = members.lower_bound(member.namespace_id);
  while (at->second != id) ++at;
  members.erase(at);
  if (!members.empty()) return;
  if (member.listener == shared_) shared_.reset();
  release(std::move(member.listener));
}

void EndpointWatch::release(std::shared_ptr<Listener> listener) {
  tokens_.erase(listener->links_token);
  tokens_.erase(listener->rules_token);
  // An unread socket would wake the loop again and again until it is closed.
  watches_.remove(listener->links.fd());
  if (const auto& rules = listener->rules) watches_.remove(rules->fd());
  closer_.close(std::move(listener));
}

void EndpointWatch::read(uint64_t token, const Report& report) {
  const auto found = tokens_.find(token);
  if (found == tokens_.end()) return;
  Listener& listener = *found->second;
  const bool of_rules = token == listener.rules_token;
  vxlan::NetlinkMonitor& monitor = of_rules && listener.rules ? *listener.rules : listener.links;
  const bool whole = monitor.read_each_with_id([&](const nlmsghdr* message, int namespace_id) {
    const std::optional<Change> change =
        of_rules ? change_of_rules_message(message) : change_of_route_message(message);
    if (!change) return;
    const auto [first, last] = listener.members.equal_range(namespace_id);
    for (auto at = first; at != last; ++at) report(at->second, *change, message);
  });
  if (whole) return;
  for (const auto& [namespace_id, id] : listener.members) report(id, Change::kLost, nullptr);
}

}  // namespace shoal::worker
