#include "cli/deploy/remote_binds.h"

#include <filesystem>

#include "base/types/format.h"
#include "cli/deploy/plan/data_facts.h"
#include "cli/deploy/survey.h"
#include "model/container/project.h"
#include "model/spec/mount_rules.h"

namespace shoal::cli::deploy {
namespace {

std::set<std::string> local_binds_of(const Service& service, const Facts& facts) {
  std::set<std::string> paths;
  for (const Value& mount : items_at(service.spec, kMountsPath)) {
    const bool is_bind = text_at(mount, "Type") == "bind";
    const std::string path =
        text_at(mount, is_bind ? "Source" : "VolumeOptions.DriverConfig.Options.device");
    if (!path.starts_with('/') || is_on_every_host(path)) continue;
    std::error_code error;
    const std::filesystem::file_status local = std::filesystem::status(path, error);
    if (is_below(path, facts.directory) || is_directory(local) || is_regular_file(local)) {
      paths.insert(path);
    }
  }
  return paths;
}

// A service with a placement of its own may have the path on any node.
std::string node_of_bind(const Service& service, const Facts& facts, const std::string& path) {
  for (const std::string& constraint : texts_at(service.spec, kConstraintsPath)) {
    if (constraint.starts_with(kPinPrefix)) return constraint.substr(kPinPrefix.size());
  }
  for (const auto& survey : facts.project_surveys) {
    const Content content = content_of(facts, survey.first, path);
    if (content == Content::kEmpty || content == Content::kFiles) return survey.first;
  }
  return facts.self;
}

}  // namespace

void forget_system_files(const Project& project, Facts& facts) {
  std::set<std::string> paths;
  for (const auto& service : members_at(project.model, "services")) {
    for (const Value& item : items_at(service.second, "volumes")) {
      const std::string path = text_at(item, "source");
      if (is_below(path, "/etc") && !is_below(path, facts.directory)) paths.insert(path);
    }
  }
  for (const FileKind* kind : {&kSecret, &kConfig}) {
    for (const auto& file : members_at(project.model, kind->section)) {
      paths.erase(text_at(file.second, "file"));
    }
  }
  for (const std::string& path : paths) {
    facts.host_files.insert_or_assign(path, not_found(path + " is a file of the node"));
  }
}

void check_remote_binds(migrate::Fleet& fleet, const Facts& facts, Stack& stack) {
  std::set<std::string> paths;
  for (const Service& service : stack.services) paths.merge(local_binds_of(service, facts));
  if (paths.empty()) return;
  Facts surveyed;
  surveyed.self = facts.self;
  surveyed.project_surveys = ask_nodes(
      fleet, facts, migrate::step_named("survey-project", {{"Storage", array_of(paths)}}));
  for (const Service& service : stack.services) {
    for (const std::string& path : local_binds_of(service, facts)) {
      const std::string node = node_of_bind(service, surveyed, path);
      const std::string host = facts.hostname(node);
      const Content content = content_of(surveyed, node, path);
      const bool in_project = is_below(path, facts.directory);
      const bool is_missing = content == Content::kMissing;
      if ((is_missing || (in_project && content == Content::kUnknown)) &&
          !has_mount(facts.service(service.name), path)) {
        stack.refusals.insert(format(
            "services.{}.volumes: {}{}{}, and -H does not upload a bind; build the files into the "
            "image, use a named volume{}{}",
            service.key, path, is_missing ? " is missing on " : " cannot be checked on ", host,
            is_missing ? ", or copy them to the same path on " : ", or deploy on ", host));
      } else if (in_project) {
        stack.warnings.insert(format("{}: it binds {} of {}, not the files of this machine",
                                     service.key, path, host));
      }
    }
  }
}

}  // namespace shoal::cli::deploy
