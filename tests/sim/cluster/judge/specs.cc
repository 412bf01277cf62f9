#include "tests/sim/cluster/judge/specs.h"

#include <algorithm>
#include <string>

#include "base/types/result.h"
#include "proto/containers.pb.h"

namespace shoal::cluster_sim::judge {
namespace {

containers::ContainerSpec container_in(const manager::ServiceSpec& spec) {
  containers::ContainerSpec container;
  const bool parsed = container.ParseFromString(spec.task.container);
  SHOAL_CHECK(parsed, "a service has an invalid container spec");
  return container;
}

std::string attribute_of(const manager::Node& node, const std::string& key) {
  constexpr std::string_view kLabels = "node.labels.";
  if (key == "node.id") return node.id.str();
  if (key == "node.hostname") return node.description.hostname;
  if (key == "node.role") return node.spec.role == manager::Role::kManager ? "manager" : "worker";
  SHOAL_CHECK(key.starts_with(kLabels), "the judge does not know a constraint's key");
  const auto label = node.spec.labels.find(key.substr(kLabels.size()));
  return label == node.spec.labels.end() ? "" : label->second;
}

}  // namespace

bool has_stable_slots(const manager::ServiceSpec& spec) {
  const auto label = spec.labels.find("shoal.stable");
  return label != spec.labels.end() && label->second == "true";
}

bool has_lasting_storage(const manager::ServiceSpec& spec) {
  const containers::ContainerSpec container = container_in(spec);
  const bool sole = spec.mode == manager::ServiceMode::kReplicated && spec.replicas == 1;
  const auto lasts = [sole](const containers::Mount& mount) {
    return mount.type() != "tmpfs" && !mount.read_only() && (sole || !mount.source().empty());
  };
  return has_stable_slots(spec) || !container.devices().empty() ||
         (sole && !container.volumes().empty()) ||
         std::any_of(container.mounts().begin(), container.mounts().end(), lasts);
}

bool waits_for_its_nodes(const manager::ServiceSpec& spec) {
  if (spec.labels.contains("shoal.stable")) return has_stable_slots(spec);
  if (spec.mode != manager::ServiceMode::kReplicated) return false;
  const containers::ContainerSpec container = container_in(spec);
  const auto holds_data = [&spec](const containers::Mount& mount) {
    if (mount.type() == "volume" && !mount.source().empty()) return true;
    return spec.replicas == 1 && mount.type() != "tmpfs" && !mount.read_only();
  };
  return std::any_of(container.mounts().begin(), container.mounts().end(), holds_data);
}

std::string named_volume_of(const manager::ServiceSpec& spec) {
  const containers::ContainerSpec container = container_in(spec);
  for (const containers::Mount& mount : container.mounts()) {
    if (mount.type() == "volume" && !mount.source().empty()) return mount.source();
  }
  return "";
}

Duration stop_grace_period(const manager::ServiceSpec& spec) {
  return std::chrono::seconds(container_in(spec).stop_timeout());
}

Duration health_check_delay(const manager::ServiceSpec& spec) {
  const containers::Health check = container_in(spec).health();
  if (check.test().empty()) return {};
  // These defaults are Docker's. A simulated check fails without waiting for its timeout.
  const Duration interval =
      check.interval() == 0 ? std::chrono::seconds(30) : Duration(check.interval());
  return Duration(check.start_period()) + interval * (check.retries() == 0 ? 3 : check.retries());
}

bool meets_constraints(const manager::ServiceSpec& spec, const manager::Node& node) {
  return std::ranges::all_of(spec.task.placement.constraints, [&node](std::string text) {
    std::erase(text, ' ');
    const size_t sign = text.find_first_of("!=");
    const bool equal = attribute_of(node, text.substr(0, sign)) == text.substr(sign + 2);
    return equal == (text[sign] == '=');
  });
}

}  // namespace shoal::cluster_sim::judge
