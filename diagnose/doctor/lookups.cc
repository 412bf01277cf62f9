#include "diagnose/doctor/lookups.h"

#include "base/runtime/thread_start.h"
#include "diagnose/why/destination.h"

namespace shoal::diagnose::doctor {
namespace {

// Each takes a thread here, and one on the container's node.
constexpr size_t kMaxRepeatedLookups = 8;

bool resembles_a_workload(const why::Directory& directory, const std::string& name) {
  return why::known_elsewhere(directory, {}, name) || !why::near_names(directory, name).empty();
}

std::optional<Finding> repeat_lookup(const why::Directory& directory,
                                     const FailingLookups::Lookup& lookup) {
  agent::DescribeWorkloadRequest request;
  request.set_reference(lookup.container);
  const auto found =
      directory.ask(lookup.node_id, rpc::kDescribeWorkload, request, why::kReadTimeout).get();
  const Result<why::Destination> destination = why::parse_destination(lookup.name);
  if (!found || found->workloads().empty() || !destination) return std::nullopt;
  const why::Located source{lookup.node_id, found->workloads(0)};
  const auto resolution = why::resolve_destination(directory, source, *destination);
  if (!resolution) return std::nullopt;
  Finding finding = resolution->report.cause();
  // Other checks report a server that is down, and a resolver that does not work.
  const bool unknown = finding.code() == Code::kUnknownName;
  if (!unknown && finding.code() != Code::kNoSharedNetwork) return std::nullopt;
  // Many programs look for optional hosts, such as "metadata" or "wpad".
  finding.set_severity(unknown && !resembles_a_workload(directory, lookup.name) ? Finding::NOTE
                                                                                : Finding::WARNING);
  const std::string host = directory.hostname(lookup.node_id);
  const std::string client = lookup.service.empty()
                                 ? "Container " + lookup.container + " on " + host
                                 : "Service " + lookup.service;
  finding.set_summary(client + " keeps failing to resolve " + lookup.name + ". " +
                      finding.summary());
  if (finding.nodes().empty()) finding.add_nodes(host);
  if (unknown && !why::known_elsewhere(directory, {}, lookup.name)) {
    return about_service(finding, lookup.service, "correct it in `environment` or `command`",
                         finding.remedy() + " If the project sets the name, ");
  }
  if (!lookup.service.empty() && std::ranges::count(finding.services(), lookup.service) == 0)
    finding.add_services(lookup.service);
  return finding;
}

}  // namespace

void FailingLookups::add(const std::string& node_id, const agent::Symptoms& symptoms) {
  const std::string client =
      symptoms.service().empty() ? symptoms.name() + "@" + node_id : symptoms.service();
  for (const std::string& name : symptoms.failing_names()) {
    lookups_.try_emplace({client, name},
                         Lookup{node_id, symptoms.name(), symptoms.service(), name});
  }
}

std::vector<Finding> FailingLookups::explain(const api::Caller& caller) const {
  if (lookups_.empty()) return {};
  const Result<why::Directory> directory = why::Directory::load(caller);
  if (!directory) return {};
  std::vector<const Lookup*> chosen;
  chosen.reserve(lookups_.size());
  for (const auto& [key, lookup] : lookups_) chosen.push_back(&lookup);
  std::ranges::stable_partition(
      chosen, [&](const Lookup* each) { return resembles_a_workload(*directory, each->name); });
  chosen.resize(std::min(chosen.size(), kMaxRepeatedLookups));
  std::vector<std::future<std::optional<Finding>>> pending;
  pending.reserve(chosen.size());
  for (const Lookup* const each : chosen) {
    pending.push_back(
        concurrently([&directory, each] { return repeat_lookup(*directory, *each); }));
  }
  std::vector<Finding> out;
  for (auto& each : pending) {
    if (std::optional<Finding> finding = each.get()) out.push_back(std::move(*finding));
  }
  return out;
}

}  // namespace shoal::diagnose::doctor
