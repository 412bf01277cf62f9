#include "containers/endpoints/container_project.h"

#include <array>

#include "base/types/format.h"
#include "containers/spec/container_spec.h"
#include "model/container/compose_names.h"
#include "model/container/project.h"
#include "model/project_services.h"

namespace shoal::worker {
namespace {

// Its value is a tag, because containerd drops labels whose value is empty.
constexpr char kStoredProjectLabel[] = "shoal.project";

}  // namespace

void store_project(const std::string& project, containerd::Container& stored) {
  (*stored.mutable_labels())[kStoredProjectLabel] = project_tag(project);
}

std::string stored_project(const containerd::Container& stored,
                           const containers::ContainerSpec& spec) {
  const auto label = stored.labels().find(kStoredProjectLabel);
  if (label == stored.labels().end()) return project_of_merged(spec.labels());
  return tagged_project(std::array{label->second});
}

std::map<std::string, std::string> compose_options(const containers::ContainerSpec& spec) {
  const auto label = [&labels = spec.labels()](const char* key) {
    return labels.contains(key) ? labels.at(key) : std::string();
  };
  const std::string service =
      format("{}/{}", label(kComposeProjectLabel), label(manager::kServiceKeyLabel));
  if (label("com.docker.compose.oneoff") != "False" ||
      !manager::is_generated_name(spec.name(), service)) {
    return {};
  }
  std::map<std::string, std::string> out{{manager::kComposeServiceOption, service}};
  if (writes_storage(spec) && label(manager::kMultiHostLabel) != "true") {
    out[manager::kSingleHostOption] = "true";
  }
  return out;
}

ProjectMember project_member(const containers::Container& record, const std::string& project) {
  ProjectMember out{record.id(), project, {}, {}};
  for (const common::Endpoint& endpoint : record.status().endpoints()) {
    out.endpoints.push_back(endpoint.id());
  }
  const containers::ContainerSpec& spec = record.spec();
  // A service keeps its names by itself while it has no task.
  if (spec.labels().contains("com.docker.swarm.task.id")) return out;
  const bool is_per_host =
      manager::has_per_host_name({.name = spec.name(), .driver_options = compose_options(spec)});
  for (const containers::Attachment& attachment : spec.networks()) {
    std::vector<std::string>& names = out.names[attachment.network()];
    names.assign(attachment.spec().aliases().begin(), attachment.spec().aliases().end());
    names.insert(names.end(), {spec.name(), spec.hostname()});
    if (is_per_host) names.push_back(std::string(kOwnNamePrefix) + spec.name());
  }
  return out;
}

}  // namespace shoal::worker
