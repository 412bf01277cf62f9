#include "worker/sandbox/endpoint_table.h"

#include <algorithm>
#include <utility>

#include "base/types/check.h"

namespace shoal::worker {
namespace {

// A longer name begins no ID by chance.
constexpr size_t kMaxChanceMatch = 6;
constexpr size_t kMaxErasedNames = 256;

// The endpoints are in one namespace. Only other runtimes may attach it twice (admission.h).
bool are_siblings(const SandboxEndpoint& a, const SandboxEndpoint& b) {
  return &a != &b && !a.record.owner.empty() && !b.record.owner.empty() &&
         a.record.endpoint.network_id == b.record.endpoint.network_id;
}

}  // namespace

std::string space_key(const NamespaceRef& space) {
  return std::to_string(space.device) + ":" + std::to_string(space.inode);
}

SandboxEndpoint& EndpointTable::insert(Scope scope, Attachment record) {
  const EndpointId id = record.endpoint.id;
  SHOAL_CHECK(find(id) == nullptr, "an endpoint ID is unique");
  SandboxEndpoint& endpoint = endpoints_.at(static_cast<size_t>(scope))[id];
  endpoint.record = std::move(record);
  endpoint.scope = scope;
  by_name_.emplace(endpoint.record.endpoint.spec.name, &endpoint);
  if (!endpoint.record.owner.empty()) by_owner_.emplace(endpoint.record.owner, &endpoint);
  by_network_[endpoint.record.endpoint.network_id].endpoints.emplace(id, &endpoint);
  touch(endpoint);
  return endpoint;
}

Siblings EndpointTable::siblings_of(const SandboxEndpoint& endpoint) const {
  Siblings out;
  if (endpoint.record.owner.empty()) return out;
  for (const SandboxEndpoint* other : in_namespace(space_key(endpoint.record.space))) {
    if (other == &endpoint) out.is_first = out.ips.empty();
    if (!are_siblings(*other, endpoint)) continue;
    for (const Prefix& address : other->record.endpoint.addresses) out.ips.push_back(address.ip);
  }
  return out;
}

void EndpointTable::touch(const SandboxEndpoint& endpoint) {
  by_network_.at(endpoint.record.endpoint.network_id).revision = ++last_revision_;
  if (endpoint.scope == Scope::kOverlay) changed_overlays_.insert(endpoint.record.endpoint.id);
}

std::vector<NetworkId> EndpointTable::networks() const {
  std::vector<NetworkId> out;
  out.reserve(by_network_.size());
  for (const auto& [id, endpoints] : by_network_) out.push_back(id);
  return out;
}

uint64_t EndpointTable::revision(const NetworkId& network) const {
  const auto found = by_network_.find(network);
  return found == by_network_.end() ? 0 : found->second.revision;
}

const EndpointTable::ById& EndpointTable::on_network(const NetworkId& network) const {
  static const ById kNone;
  const auto found = by_network_.find(network);
  return found == by_network_.end() ? kNone : found->second.endpoints;
}

void EndpointTable::erase(const EndpointId& id) {
  SandboxEndpoint* const endpoint = find(id);
  if (endpoint == nullptr) return;
  set_plumbed(*endpoint, false);
  touch(*endpoint);
  const auto network = by_network_.find(endpoint->record.endpoint.network_id);
  network->second.endpoints.erase(id);
  if (network->second.endpoints.empty()) by_network_.erase(network);
  unindex_name(*endpoint);
  const std::string& name = endpoint->record.endpoint.spec.name;
  if (name.size() <= kMaxChanceMatch) {
    std::erase(erased_names_, name);
    erased_names_.push_back(name);
    if (erased_names_.size() > kMaxErasedNames) erased_names_.pop_front();
  }
  if (!endpoint->record.owner.empty()) {
    const auto [first, last] = by_owner_.equal_range(endpoint->record.owner);
    by_owner_.erase(
        std::find_if(first, last, [&](const auto& item) { return item.second == endpoint; }));
  }
  Endpoints& endpoints = endpoints_.at(static_cast<size_t>(endpoint->scope));
  endpoints.erase(endpoints.find(id));
}

void EndpointTable::unindex_name(const SandboxEndpoint& endpoint) {
  const auto [first, last] = by_name_.equal_range(endpoint.record.endpoint.spec.name);
  by_name_.erase(
      std::find_if(first, last, [&](const auto& item) { return item.second == &endpoint; }));
}

void EndpointTable::rename(SandboxEndpoint& endpoint, const std::string& name) {
  unindex_name(endpoint);
  endpoint.record.endpoint.spec.name = name;
  by_name_.emplace(name, &endpoint);
  touch(endpoint);
}

void EndpointTable::set_plumbed(SandboxEndpoint& endpoint, bool plumbed) {
  if (std::exchange(endpoint.plumbed, plumbed) == plumbed) return;
  touch(endpoint);
  if (endpoint.record.handed_over && endpoint.record.space.is_host()) return;  // in no namespace
  const std::string key = space_key(endpoint.record.space);
  List& here = by_namespace_[key];
  for (const SandboxEndpoint* other : here) {
    if (are_siblings(*other, endpoint)) touch(*other);
  }
  if (plumbed) {
    const auto older = [](const SandboxEndpoint* a, const SandboxEndpoint* b) {
      return a->record.endpoint.created_at < b->record.endpoint.created_at;
    };
    here.insert(std::upper_bound(here.begin(), here.end(), &endpoint, older), &endpoint);
    return;
  }
  std::erase(here, &endpoint);
  if (here.empty()) by_namespace_.erase(key);
}

void EndpointTable::move(SandboxEndpoint& endpoint, const NamespaceRef& space) {
  const bool plumbed = endpoint.plumbed;
  set_plumbed(endpoint, false);
  endpoint.record.space = space;
  touch(endpoint);
  set_plumbed(endpoint, plumbed);
}

const SandboxEndpoint* EndpointTable::find(const EndpointOwner& owner) const {
  const auto found = by_owner_.find(owner);
  return found == by_owner_.end() ? nullptr : found->second;
}

EndpointTable::List EndpointTable::owned(const EndpointOwner& filter) const {
  const auto matches = [](const std::string& wanted, const std::string& value) {
    return wanted.empty() || wanted == value;
  };
  const bool exact = !filter.runtime.empty() && !filter.group.empty() && !filter.key.empty();
  const auto [first, last] =
      exact ? by_owner_.equal_range(filter) : std::pair(by_owner_.begin(), by_owner_.end());
  List out;
  for (auto at = first; at != last; ++at) {
    const EndpointOwner& owner = at->first;
    if (matches(filter.runtime, owner.runtime) && matches(filter.group, owner.group) &&
        matches(filter.key, owner.key)) {
      out.push_back(at->second);
    }
  }
  return out;
}

SandboxEndpoint* EndpointTable::find(const EndpointId& id) {
  return const_cast<SandboxEndpoint*>(std::as_const(*this).find(id));
}

const SandboxEndpoint* EndpointTable::find(const EndpointId& id) const {
  for (const Endpoints& endpoints : endpoints_) {
    if (const auto found = endpoints.find(id); found != endpoints.end()) return &found->second;
  }
  return nullptr;
}

std::vector<manager::Endpoint> EndpointTable::attached_endpoints(Scope scope) const {
  std::vector<manager::Endpoint> out;
  for (const auto& [id, endpoint] : all(scope)) {
    if (endpoint.attached()) out.push_back(endpoint.record.endpoint);
  }
  return out;
}

std::vector<Attachment> EndpointTable::attached(Scope scope) const {
  std::vector<Attachment> out;
  for (const auto& [id, endpoint] : all(scope)) {
    if (endpoint.attached()) out.push_back(endpoint.record);
  }
  return out;
}

EndpointTable::List EndpointTable::named(const std::string& name) const {
  List out;
  const auto [first, last] = by_name_.equal_range(name);
  for (auto at = first; at != last; ++at) out.push_back(at->second);
  return out;
}

EndpointTable::List EndpointTable::in_namespace(const std::string& key,
                                                std::optional<Scope> scope) const {
  const auto found = by_namespace_.find(key);
  if (found == by_namespace_.end()) return {};
  List out = found->second;
  if (scope) std::erase_if(out, [&](const SandboxEndpoint* each) { return each->scope != *scope; });
  return out;
}

Result<const SandboxEndpoint*> EndpointTable::lookup(std::optional<Scope> scope,
                                                     const NetworkId& network,
                                                     const std::string& network_name,
                                                     const std::string& reference) const {
  constexpr size_t kMaxQuoted = 64;  // bytes of the caller's text in an error message
  const auto excluded = [&](const SandboxEndpoint* each) {
    return reference.empty() || !each->attached() || (scope && each->scope != *scope) ||
           (!network.empty() && each->record.endpoint.network_id != network);
  };
  const EndpointId prefix(reference);
  if (const SandboxEndpoint* exact = find(prefix); exact != nullptr && !excluded(exact)) {
    return exact;
  }
  List found = named(reference);
  std::erase_if(found, excluded);
  if (found.empty()) {
    for (const Endpoints& endpoints : endpoints_) {
      for (auto at = endpoints.lower_bound(prefix);
           at != endpoints.end() && at->first.view().starts_with(reference); ++at) {
        if (!excluded(&at->second)) found.push_back(&at->second);
      }
    }
  }
  if (found.size() == 1) return found.front();
  const std::string quoted = "\"" + reference.substr(0, kMaxQuoted) + "\"";
  if (found.empty()) {
    const std::string where = " on network \"" + network_name.substr(0, kMaxQuoted) + "\"";
    return not_found("this host has no endpoint " + quoted + (network.empty() ? "" : where) +
                     ": see `shoal endpoint ls`");
  }
  return invalid_argument("endpoint " + quoted + " is ambiguous: give its network or its full ID");
}

bool EndpointTable::matches_by_chance(const SandboxEndpoint& found,
                                      const std::string& reference) const {
  const Attachment& record = found.record;
  return (!record.endpoint.task_id.empty() || record.is_gate()) &&
         reference != record.endpoint.spec.name && std::ranges::count(erased_names_, reference) > 0;
}

}  // namespace shoal::worker
