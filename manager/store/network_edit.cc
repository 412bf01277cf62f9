#include "manager/store/network_edit.h"

#include <algorithm>
#include <utility>

#include "base/types/format.h"
#include "manager/store/store.h"
#include "model/ipam/subnet_plan.h"
#include "model/rules/rules.h"

namespace shoal::manager {
namespace {

// Returns the subnets of `edit` that the network does not have yet.
Result<std::vector<Subnet>> plan_added_subnets(const Network& network, const NetworkEdit& edit,
                                               const SubnetIndex& index) {
  NetworkSpec added;
  added.name = network.spec.name;
  added.no_ipv4 = true;  // Nothing is allocated from the pools.
  NetworkSpec all = added;
  for (const Subnet& subnet : network.subnets) all.subnets.emplace_back().subnet = subnet.prefix;
  for (const Prefix& prefix : edit.added_subnets) {
    if (std::ranges::contains(network.subnets, prefix, &Subnet::prefix)) continue;
    if (prefix.ip.is_unspecified()) {
      return invalid_argument(
          format("invalid subnet {}: specify its address, such as 10.9.0.0/24", prefix.str()));
    }
    const auto is_v6 = [](const Subnet& subnet) { return subnet.prefix.ip.is_v6(); };
    if (prefix.ip.is_v6() && std::ranges::none_of(network.subnets, is_v6)) {
      return invalid_argument(
          format("cannot add subnet {}, because network \"{}\" has no IPv6 and its endpoints keep "
                 "their addresses: create another network with --ipv6",
                 prefix.str(), network.spec.name));
    }
    if (const SubnetIndex::Owner* other = index.overlapping(prefix)) {
      return conflict(
          format("subnet {} overlaps subnet {} of network \"{}\": choose another subnet",
                 prefix.str(), other->subnet.str(), other->network));
    }
    added.subnets.emplace_back().subnet = prefix;
    all.subnets.push_back(added.subnets.back());
  }
  if (added.subnets.empty()) return std::vector<Subnet>();
  SHOAL_TRY(check_subnet_specs(all));
  return plan_subnets(added, Pools(), index, {});
}

}  // namespace

NetworkSpec edited_spec(NetworkSpec spec, const NetworkEdit& edit) {
  if (edit.encrypted) {
    spec.sent_options.erase(kEncryptedOption);
    spec.sent_options.erase(kEncryptionOption);
    spec.options.erase(kEncryptionOption);
    if (*edit.encrypted) {
      spec.options.try_emplace(kEncryptedOption);
      if (!edit.back_end.empty()) spec.options[kEncryptionOption] = edit.back_end;
    } else {
      spec.options.erase(kEncryptedOption);
      spec.sent_options[kEncryptedOption] = "false";
    }
  }
  spec.attachable = edit.attachable.value_or(spec.attachable);
  for (const std::string& key : edit.removed_labels) spec.labels.erase(key);
  for (const auto& [key, value] : edit.added_labels) spec.labels[key] = value;
  return spec;
}

Result<Store::Plan> Store::plan(const UpdateNetwork& op, const Context& context) const {
  const Network* before = network(op.id);
  if (before == nullptr) return not_found(format("no such network: {}", printable(op.id.str())));
  SHOAL_TRY(check_sequence(op.expected_version, before->version,
                           format("network \"{}\"", before->spec.name)));
  Network after = *before;
  after.update = op.update;
  if (after.update.id == 0) after.update.id = context.index;
  after.version = context.index;

  // kCheck verifies the edit too, so that a request that cannot succeed is refused at its start.
  const NetworkEdit& edit = op.update.edit;
  if (op.update.is_running() && op.update.refusal.empty()) {
    NetworkSpec spec = edited_spec(before->spec, edit);
    if (spec.ingress && spec.attachable) {
      return invalid_argument(
          format("network \"{}\" is the ingress network, which cannot be attachable", spec.name));
    }
    if (before->spec.attachable && !spec.attachable) {
      for (const Endpoint* endpoint : endpoints_of(op.id)) {
        if (!endpoint->service_id.empty()) continue;
        return conflict(
            format("network \"{}\" must stay attachable while {} ({}) is attached to it: "
                   "disconnect the standalone containers first",
                   spec.name, endpoint->spec.name, place_of(*endpoint)));
      }
    }
    SHOAL_TRY(check_labels("network labels", spec.labels));
    SHOAL_TRY(check_labels("network options", spec.options));
    const std::vector<Subnet> added = SHOAL_TRY(plan_added_subnets(*before, edit, subnets_));
    if (op.update.stage != NetworkUpdate::Stage::kCheck) {
      if (spec != before->spec || !added.empty()) after.updated_at = context.now;
      after.spec = std::move(spec);
      after.subnets.insert(after.subnets.end(), added.begin(), added.end());
    }
  }
  // The cluster's record must not be older, or the search for a VNI would continue at this one.
  Cluster record = *cluster_;
  record.version = context.index;
  Plan result{after, {}};
  result.changes.push_back({std::move(record), false});
  result.changes.push_back({std::move(after), false});
  return result;
}

}  // namespace shoal::manager
