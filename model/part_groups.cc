#include "model/part_groups.h"

#include <string_view>
#include <utility>

namespace shoal::manager {
namespace {

constexpr size_t kFirstViewGroup = PartGroups::kPerKind;
constexpr size_t kFirstBackendGroup = 2 * PartGroups::kPerKind;

size_t group_within_kind(std::string_view id) {
  size_t sum = 0;
  for (const char each : id) sum = sum * 31 + static_cast<uint8_t>(each);
  return sum % PartGroups::kPerKind;
}

// The sum is taken modulo 2^128.
void add_digest(PartDigest& sum, const PartDigest& digest, int sign) {
  int carry = 0;
  for (size_t i = 0; i < sum.size(); ++i) {
    carry += sum.at(i) + sign * digest.at(i);
    sum.at(i) = static_cast<uint8_t>(carry);
    carry >>= 8;
  }
}

}  // namespace

// The binding stops compiling when the view gets another member.
ServiceView without_backends(const ServiceView& view) {
  const auto& [id, name, ports, networks, backends, affinity, rules, stack, floating, local] = view;
  return {id, name, ports, networks, {}, affinity, rules, stack, floating, local};
}

void PartGroups::erase(size_t group, const Key& key) {
  const auto member = groups_.at(group).members.extract(key);
  if (!member.empty()) add_digest(groups_.at(group).digest, member.mapped().digest, -1);
}

void PartGroups::insert(size_t group, const Key& key, const Assignments& content) {
  const PartPtr part = encode_(content);
  add_digest(groups_.at(group).digest, part->digest, 1);
  groups_.at(group).members.emplace(key, Member{part->digest, keeps_bytes_ ? part : nullptr});
}

void PartGroups::set_network(const NetworkId& id, const Network* network) {
  const size_t group = group_within_kind(id.view());
  erase(group, {id});
  if (network != nullptr) insert(group, {id}, {.networks = {*network}});
}

void PartGroups::set_view(const ServiceId& id, const ServiceView* view) {
  const size_t group = kFirstViewGroup + group_within_kind(id.view());
  erase(group, {id});
  if (view != nullptr) insert(group, {id}, {.services = {without_backends(*view)}});
}

void PartGroups::set_backend(const ServiceId& service, const TaskId& task,
                             const ServiceView::Backend* backend) {
  const Key key{service, task};
  const size_t group = kFirstBackendGroup + group_within_kind(task.view());
  erase(group, key);
  erase(kWithoutAddresses, key);
  if (backend == nullptr) return;
  insert(backend->addresses.empty() ? kWithoutAddresses : group, key,
         {.backend_edits = {{service, task, *backend}}});
}

size_t PartGroups::network_count() const {
  size_t count = 0;
  for (size_t group = 0; group < kFirstViewGroup; ++group)
    count += groups_.at(group).members.size();
  return count;
}

std::vector<TaskId> PartGroups::backends_of(const ServiceId& service) const {
  const Key first{service};
  std::vector<TaskId> out;
  for (size_t group = kFirstBackendGroup; group < groups_.size(); ++group) {
    const auto& members = groups_.at(group).members;
    for (auto each = members.lower_bound(first);
         each != members.end() && each->first.owner == first.owner; ++each) {
      out.push_back(each->first.task);
    }
  }
  return out;
}

}  // namespace shoal::manager
