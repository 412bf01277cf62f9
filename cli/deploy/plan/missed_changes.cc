#include "cli/deploy/plan/missed_changes.h"

#include <algorithm>

#include "base/types/format.h"
#include "cli/deploy/plan/data_facts.h"

namespace shoal::cli::deploy {
namespace {

struct FormerStorage {
  std::string name;
  std::string node;
};

FormerStorage storage_of_mount(const Facts& facts, const Service& service,
                               const std::string& source) {
  const services::SlotHome* const home = facts.home(service.name);
  if (home != nullptr && home->storage().contains(source)) {
    return {home->storage().at(source), home->node_id()};
  }
  return {source, last_node(*facts.service(service.name))};
}

bool is_running_task(const control::ListedTask& listed) {
  const auto state = static_cast<manager::TaskState>(listed.task().status().state());
  return state == manager::TaskState::kRunning;
}

bool has_projects_files(const Facts& facts, const std::string& node) {
  return node == facts.self && !facts.remote;
}

bool is_same_storage(const Facts& facts, const Value& old, const Value& spec, const Value& mount) {
  const std::string former = text_at(old, "Source");
  const std::string source = text_at(mount, "Source");
  if (text_at(old, "VolumeOptions.Subpath") != text_at(mount, "VolumeOptions.Subpath"))
    return false;
  return source == former || (may_be_former_path(spec, source, former) &&
                              content_of(facts, facts.self, former) == Content::kMissing);
}

// The service may mount its data at another target, or have handed it over to another service.
bool is_still_written(const Stack& stack, const Facts& facts, const Value& old) {
  return std::ranges::any_of(stack.services, [&](const Service& each) {
    return std::ranges::any_of(items_at(each.spec, kMountsPath), [&](const Value& mount) {
      return !flag_at(mount, "ReadOnly") && is_same_storage(facts, old, each.spec, mount);
    });
  });
}

// The user has copied the files, or mounts a volume that was prepared.
bool has_other_files(const Facts& facts, const std::string& node, const Value& old,
                     const Value* mount) {
  const std::string source = mount == nullptr ? "" : text_at(*mount, "Source");
  return source != text_at(old, "Source") &&
         std::ranges::any_of(facts.project_surveys, [&](const auto& survey) {
           const bool counts = !source.starts_with('/') || survey.first == node;
           return counts && content_of(facts, survey.first, source) == Content::kFiles;
         });
}

}  // namespace

bool may_be_former_path(const Value& spec, const std::string& source, const std::string& path) {
  const std::string label = entry_at(spec, "Labels", kDirectoryLabel);
  const std::string directory = label.substr(label.find(':') + 1) + "/";
  return source.starts_with(directory) && !path.starts_with(directory) &&
         path.ends_with(source.substr(directory.size() - 1));
}

bool binds_files_elsewhere(const Facts& facts) {
  for (const auto& [name, deployed] : facts.services) {
    const auto is_bound = [&](const auto& file) { return has_mount(&deployed, file.first); };
    if (std::ranges::none_of(facts.bound_files, is_bound)) continue;
    for (const control::ListedTask& each : deployed.seen.tasks) {
      if (is_running_task(each) && !has_projects_files(facts, each.task().node_id())) return true;
    }
  }
  return false;
}

void find_left_storage(Plan& plan, const Facts& facts, const Service& service) {
  for (const Value& old : items_at(facts.service(service.name)->spec(), kMountsPath)) {
    const std::string source = text_at(old, "Source");
    if (source.empty() || !is_data_mount(old)) continue;
    const std::string target = text_at(old, "Target");
    const Value* const mount = find_item(items_at(service.spec, kMountsPath), "Target", target);
    if (mount == nullptr ? is_still_written(plan.stack, facts, old)
                         : is_same_storage(facts, old, service.spec, *mount)) {
      continue;
    }
    const auto [name, node] = storage_of_mount(facts, service, source);
    const std::string cause =
        format("{} no longer gets its data at {}, which stays behind in {}{}{}{}", service.key,
               target, name.starts_with('/') ? "" : "volume ", name, node.empty() ? "" : " on ",
               facts.hostname(node));
    // A missing directory may have been renamed.
    const Content content = content_of(facts, node, name);
    const bool has_no_data = content == Content::kEmpty || facts.bound_files.contains(name) ||
                             (content == Content::kMissing && !name.starts_with('/'));
    if (has_no_data || has_other_files(facts, node, old, mount)) {
      plan.stack.warnings.insert(cause);
    } else {
      plan.risks.push_back({cause, "to keep the data, restore the mount or copy the files",
                            "starts a service without its data"});
    }
  }
}

std::set<std::string> find_edited_files(Plan& plan, const Facts& facts, const Service& service) {
  std::set<std::string> edited;
  if (service.is_job()) return edited;
  for (const auto& [path, own] : facts.bound_files) {
    if (find_item(items_at(service.spec, kMountsPath), "Source", path) == nullptr) continue;
    std::set<std::string> unreached;
    for (const control::ListedTask& each : facts.service(service.name)->seen.tasks) {
      if (!is_running_task(each)) continue;
      const std::string& node = each.task().node_id();
      const bool is_own = has_projects_files(facts, node);
      const Value bound = is_own ? own : storage_report(facts, node, path);
      const auto started = static_cast<uint64_t>(each.task().status().running_at());
      const uint64_t bound_at = number_at(bound, "Edited");
      if (bound_at > started) edited.insert(path);
      const std::string digest = text_at(bound, "Digest");
      if (is_own || (!digest.empty() && digest == text_at(own, "Digest"))) continue;
      // Outside the project's directory, each node may be meant to have a file of its own.
      const bool is_comparable = !digest.empty() && is_below(path, facts.directory);
      if (number_at(own, "Edited") > std::max(bound_at, is_comparable ? 0 : started)) {
        unreached.insert(facts.hostname(node));
      }
    }
    if (unreached.empty()) continue;
    plan.risks.push_back({format("{} has changed, but {} reads the file of {}", path, service.key,
                                 listed(unreached)),
                          "copy the file there, or bind it with :ro to deploy each edit",
                          "leaves out an edit"});
  }
  return edited;
}

}  // namespace shoal::cli::deploy
