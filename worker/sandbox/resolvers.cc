#include "worker/sandbox/resolvers.h"

#include <algorithm>
#include <string_view>
#include <tuple>

namespace shoal::worker {
namespace {

// The ingress network is the last overlay, because tasks do not reach each other there. The
// endpoints of a task have one creation time, and their interfaces are numbered in attach order.
auto search_order(const SandboxResolvers::Member& member) {
  const Attachment& record = member.endpoint->record;
  const bool ingress = member.network != nullptr && member.network->spec.ingress;
  return std::tuple(member.endpoint->scope, ingress, record.endpoint.created_at,
                    record.ifname.empty(), record.ifname.size(), std::string_view(record.ifname));
}

}  // namespace

Status SandboxResolvers::sync(const NamespaceRef& space, std::vector<Member> members) {
  // The networks "host" and "none" have no DNS records.
  std::erase_if(members, [](const Member& member) {
    if (member.network == nullptr) return false;
    return member.network->spec.driver == "host" || member.network->spec.driver == "null";
  });
  std::stable_sort(members.begin(), members.end(), [](const Member& a, const Member& b) {
    return search_order(a) < search_order(b);
  });
  const std::string key = space_key(space);
  Resolver resolver{port(space), {}};
  if (members.empty()) {
    if (resolver.port != 0) server_.stop(key);
    const std::lock_guard lock(mutex_);
    resolvers_.erase(key);
    return ok_status();
  }
  std::vector<NetworkId> networks;
  bool may_forward = false;
  SpaceNames names;
  for (const auto& [endpoint, network] : members) {
    resolver.scopes.at(static_cast<size_t>(endpoint->scope)) = true;
    networks.push_back(endpoint->record.endpoint.network_id);
    if (network == nullptr) continue;
    may_forward = may_forward || !network->spec.internal;
    add_names(names, endpoint->record.endpoint, *network);
  }
  if (resolver.port == 0) {
    resolver.port = SHOAL_TRY(server_.serve(key, space, std::move(networks), may_forward));
  } else {
    SHOAL_TRY(server_.update(key, std::move(networks), may_forward));
  }
  {
    const std::lock_guard lock(mutex_);
    resolvers_.insert_or_assign(key, resolver);
  }
  return server_.configure(key, std::move(names));
}

uint16_t SandboxResolvers::port(const NamespaceRef& space) const {
  const std::lock_guard lock(mutex_);
  const auto found = resolvers_.find(space_key(space));
  return found == resolvers_.end() ? 0 : found->second.port;
}

bool SandboxResolvers::serves(Scope scope, const NamespaceRef& space) const {
  const std::lock_guard lock(mutex_);
  const auto found = resolvers_.find(space_key(space));
  return found != resolvers_.end() && found->second.scopes.at(static_cast<size_t>(scope));
}

}  // namespace shoal::worker
