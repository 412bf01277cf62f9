#include "model/project_data.h"

#include <algorithm>
#include <array>

#include "model/project_services.h"
#include "model/settings/service_labels.h"

namespace shoal::manager {

bool is_below(const std::string& path, const std::string& directory) {
  return path == directory || path.starts_with(directory + "/");
}

bool is_on_every_host(const std::string& path) {
  static constexpr std::array kPaths = {"/etc/localtime", "/etc/timezone", "/usr/share/zoneinfo",
                                        "/etc/ssl/certs", "/lib/modules",  "/dev/log"};
  return std::ranges::any_of(kPaths, [&](const char* each) { return is_below(path, each); });
}

bool is_data_path(const std::string& path) {
  static constexpr std::array kSystem = {"/proc", "/sys", "/dev", "/run", "/var/run"};
  return path.starts_with('/') && path != "/" && !path.ends_with(".sock") &&
         !is_on_every_host(path) &&
         std::ranges::none_of(kSystem, [&](const char* each) { return is_below(path, each); });
}

bool is_service_data(const std::string& path) {
  return is_data_path(path) && !is_below(path, "/var/log");
}

bool is_scratch_path(const std::string& path) {
  return is_below(path, "/tmp") && std::ranges::count(path, '/') <= 2;
}

bool is_project_server(const ServiceSpec& spec) {
  return spec.mode == ServiceMode::kReplicated && is_of_project(spec.labels);
}

bool opts_out_of_data_rules(const ServiceSpec& spec) {
  const auto stable = spec.labels.find(kStableLabel);
  return stable != spec.labels.end() && stable->second == "false";
}

bool is_guarded_sole_replica(const ServiceSpec& spec) {
  return spec.mode == ServiceMode::kReplicated && spec.replicas <= 1 &&
         !opts_out_of_data_rules(spec);
}

bool stays_with_binds(const ServiceSpec& spec) {
  return is_guarded_sole_replica(spec) ||
         (is_project_server(spec) && !opts_out_of_data_rules(spec));
}

bool stays_with_data(const ServiceSpec& spec, const ContainerSummary& container) {
  if (spec.mode != ServiceMode::kReplicated || opts_out_of_data_rules(spec)) return false;
  return !container.local_volumes.empty() ||
         (!container.data_paths.empty() && stays_with_binds(spec));
}

bool keeps_identity(const ServiceSpec& spec, const ContainerSummary& container) {
  return container.writes_data && is_project_server(spec);
}

bool may_recover(const Service& service, const SummarizeContainer& summarize) {
  const UpdateState state = service.update.state;
  return service.spec.replicas == 1 && is_project_server(service.spec) &&
         state != UpdateState::kUpdating && state != UpdateState::kRollingBack &&
         has_lasting_storage(service.spec, summarize(service.spec.task));
}

}  // namespace shoal::manager
