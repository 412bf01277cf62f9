#include "api/docker/services/network_directory.h"

#include "model/settings/service_codecs.h"
#include "model/settings/spec_schema.h"
#include "proto/control.pb.h"

namespace shoal::api::docker {
namespace {

using settings::is_predefined_network;
using settings::put_member;

bool is_cluster_network(const common::Network& network) {
  return network.spec().driver() == "overlay" || network.spec().swarm_scope();
}

std::string target_in(const Value& attachment) {
  const Value* const target = attachment.find("Target");
  return target == nullptr ? "" : target->text();
}

}  // namespace

Status NetworkDirectory::load() {
  if (loaded_) return ok_status();
  control::ListNetworksResponse list = SHOAL_TRY(exchange_.call(rpc::kListNetworks, {}));
  for (common::Network& network : *list.mutable_networks()) {
    const std::string id = network.id();
    networks_.emplace(id, std::move(network));
  }
  loaded_ = true;
  return ok_status();
}

Result<const common::Network*> NetworkDirectory::find(const std::string& id) {
  SHOAL_TRY(load());
  const auto found = networks_.find(id);
  return found == networks_.end() ? nullptr : &found->second;
}

Result<const common::Network*> NetworkDirectory::find_target(const Value& attachment) {
  return find(target_in(attachment));
}

// An ID wins over a name, an overlay's name over a local network's, and these over a prefix.
Result<std::string> NetworkDirectory::resolve(const std::string& reference) {
  if (is_predefined_network(reference)) return reference;
  const common::Network* found = SHOAL_TRY(find(reference));
  std::vector<const common::Network*> by_prefix;
  for (const auto& [id, network] : networks_) {
    if (!reference.empty() && id.starts_with(reference)) by_prefix.push_back(&network);
    if (network.spec().name() != reference) continue;
    if (found == nullptr || (found->id() != reference && is_cluster_network(network))) {
      found = &network;
    }
  }
  const std::string shown = reference.substr(0, 128);
  if (found == nullptr && by_prefix.size() > 1) {
    return invalid_argument("network " + shown + " is ambiguous: use a longer ID");
  }
  if (found == nullptr && by_prefix.empty()) return not_found("network " + shown + " not found");
  if (found == nullptr) found = by_prefix.front();
  if (is_cluster_network(*found)) return found->id();
  if (is_predefined_network(found->spec().name())) return found->spec().name();
  return permission_denied("The network " + found->spec().name() +
                           " cannot be used with services, because it exists only on this host. "
                           "Create a network with the overlay driver, or with --scope swarm.");
}

Status NetworkDirectory::resolve_targets(Value* attachments) {
  // The managers accept no more, and each one costs a pass over all networks.
  constexpr size_t kMaxAttachments = 256;
  if (attachments == nullptr) return ok_status();
  if (attachments->as_array()->size() > kMaxAttachments) {
    return invalid_argument("a service can have at most " + std::to_string(kMaxAttachments) +
                            " networks");
  }
  for (Value& attachment : *attachments->mutable_array()) {
    std::string target = SHOAL_TRY(resolve(target_in(attachment)));
    put_member(&attachment, "Target", std::move(target));
  }
  return ok_status();
}

Status NetworkDirectory::show_targets(Value& owner) {
  Value* const attachments = settings::member_of(&owner, "Networks");
  if (attachments == nullptr) return ok_status();
  for (Value& attachment : *attachments->mutable_array()) {
    const std::string target = target_in(attachment);
    if (!is_predefined_network(target)) continue;
    ++shown_targets_;
    SHOAL_TRY(load());
    for (const auto& [id, network] : networks_) {
      if (network.spec().name() == target) put_member(&attachment, "Target", id);
    }
  }
  return ok_status();
}

}  // namespace shoal::api::docker
