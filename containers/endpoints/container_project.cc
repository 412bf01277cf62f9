#include "containers/endpoints/container_project.h"

#include <array>

#include "model/container/project.h"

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

ProjectMember project_member(const containers::Container& record, const std::string& project) {
  ProjectMember out{record.id(), project, {}, {}};
  for (const common::Endpoint& endpoint : record.status().endpoints()) {
    out.endpoints.push_back(endpoint.id());
  }
  const containers::ContainerSpec& spec = record.spec();
  // A service keeps its names by itself while it has no task.
  if (spec.labels().contains("com.docker.swarm.task.id")) return out;
  for (const containers::Attachment& attachment : spec.networks()) {
    std::vector<std::string>& names = out.names[attachment.network()];
    names.assign(attachment.spec().aliases().begin(), attachment.spec().aliases().end());
    names.insert(names.end(), {spec.name(), spec.hostname()});
  }
  return out;
}

}  // namespace shoal::worker
