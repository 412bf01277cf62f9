#include "cli/deploy/remote_binds.h"

#include <algorithm>
#include <filesystem>

#include "base/types/format.h"
#include "cli/deploy/plan/data_facts.h"
#include "cli/deploy/survey.h"
#include "cli/migrate/node/file_comparison.h"
#include "model/container/project.h"
#include "model/spec/mount_rules.h"

namespace shoal::cli::deploy {
namespace {

std::string bound_path_of(const Value& mount) {
  const bool is_bind = text_at(mount, "Type") == "bind";
  return text_at(mount, is_bind ? "Source" : "VolumeOptions.DriverConfig.Options.device");
}

std::set<std::string> local_binds_of(const Service& service, const Facts& facts) {
  std::set<std::string> paths;
  for (const Value& mount : items_at(service.spec, kMountsPath)) {
    const std::string path = bound_path_of(mount);
    if (!path.starts_with('/') || is_on_every_host(path)) continue;
    std::error_code error;
    const std::filesystem::file_status local = std::filesystem::status(path, error);
    if (is_below(path, facts.directory) || is_directory(local) || is_regular_file(local)) {
      paths.insert(path);
    }
  }
  return paths;
}

// A service with a placement of its own may have the path on any node. The result is not empty.
std::vector<std::string> nodes_of_bind(const Service& service, const Facts& facts,
                                       const std::string& path) {
  const std::string pin = manager::pin_in(texts_at(service.spec, kConstraintsPath));
  if (!pin.empty()) return {pin};
  std::vector<std::string> nodes;
  for (const auto& survey : facts.project_surveys) {
    const Content content = content_of(facts, survey.first, path);
    if (content == Content::kEmpty || content == Content::kFiles) nodes.push_back(survey.first);
  }
  if (nodes.empty()) nodes.push_back(facts.self);
  return nodes;
}

bool is_written_by_stack(const Stack& stack, const std::string& path) {
  return std::ranges::any_of(stack.services, [&](const Service& service) {
    return std::ranges::any_of(items_at(service.spec, kMountsPath), [&](const Value& mount) {
      const std::string other = bound_path_of(mount);
      return !flag_at(mount, "ReadOnly") && other.starts_with('/') &&
             (is_below(other, path) || is_below(path, other));
    });
  });
}

// Only the files that this machine has count if the path is writable, so data is no difference.
std::string find_bind_difference(migrate::Fleet& fleet, const Facts& facts, const std::string& path,
                                 const std::set<std::string>& nodes, bool writable) {
  const auto entries = migrate::list_for_comparison(path);
  if (!entries) return entries.error().message;
  if (entries->empty()) return "";
  const Value wanted =
      Value::object({{"Path", path}, {"Entries", array_of(*entries)}, {"Exact", !writable}});
  auto reports =
      ask_nodes(fleet, facts, migrate::step_named("survey-project", {{"Compare", wanted}}));
  for (const std::string& node : nodes) {
    if (at(reports[node], "Difference").is_null()) {
      return format("{} cannot be compared on {}", path, facts.hostname(node));
    }
    const std::string file = text_at(reports[node], "Difference");
    if (!file.empty()) return format("{} differs on {}", file, facts.hostname(node));
  }
  return "";
}

// The plan itself compares a text file that a deployed service binds. Any other writable file may
// be a database.
bool needs_comparison(const Stack& stack, const Facts& facts, const Service& service,
                      const std::string& path) {
  if (facts.bound_files.contains(path)) return !has_mount(facts.service(service.name), path);
  std::error_code error;
  return std::filesystem::is_directory(path, error) || !is_written_by_stack(stack, path);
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

std::vector<DataRisk> check_remote_binds(migrate::Fleet& fleet, const Facts& facts, Stack& stack) {
  std::set<std::string> paths;
  for (const Service& service : stack.services) paths.merge(local_binds_of(service, facts));
  if (paths.empty()) return {};
  Facts surveyed;
  surveyed.self = facts.self;
  surveyed.project_surveys = ask_nodes(
      fleet, facts, migrate::step_named("survey-project", {{"Storage", array_of(paths)}}));
  std::map<std::string, std::set<std::string>> compared;  // the nodes of each path
  for (const Service& service : stack.services) {
    for (const std::string& path : local_binds_of(service, facts)) {
      const std::vector<std::string> nodes = nodes_of_bind(service, surveyed, path);
      const std::string& node = nodes.front();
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
      } else if (in_project && needs_comparison(stack, facts, service, path)) {
        compared[path].insert(nodes.begin(), nodes.end());
      }
    }
  }
  std::vector<DataRisk> risks;
  for (const auto& [path, nodes] : compared) {
    const bool writable = is_written_by_stack(stack, path);
    const std::string difference = find_bind_difference(fleet, facts, path, nodes, writable);
    if (difference.empty()) continue;
    risks.push_back(
        {format("{}, and -H does not upload a bind", difference),
         format("{}copy {} to the node, or build it into the image",
                writable ? "unless the node's files are the service's data, " : "", path),
         "uses the node's files, and not those of this machine"});
  }
  return risks;
}

}  // namespace shoal::cli::deploy
