#include "cli/deploy/plan/missed_changes.h"

#include <algorithm>

#include "base/types/format.h"
#include "cli/deploy/plan/data_facts.h"

namespace shoal::cli::deploy {
namespace {

// Returns where the service had the storage of this mount, in words.
std::string place_of_mount(const Facts& facts, const Service& service, const std::string& source) {
  std::string name = source;
  std::string node = last_node(*facts.service(service.name));
  const services::SlotHome* const home = facts.home(service.name);
  if (home != nullptr && home->storage().contains(source)) {
    name = home->storage().at(source);
    node = home->node_id();
  }
  return format("{}{}{}{}", name.starts_with('/') ? "" : "volume ", name,
                node.empty() ? "" : " on ", facts.hostname(node));
}

}  // namespace

bool may_be_former_path(const Value& spec, const std::string& source, const std::string& path) {
  const std::string label = entry_at(spec, "Labels", kDirectoryLabel);
  const std::string directory = label.substr(label.find(':') + 1) + "/";
  return source.starts_with(directory) && !path.starts_with(directory) &&
         path.ends_with(source.substr(directory.size() - 1));
}

void warn_of_left_storage(Stack& stack, const Facts& facts, const Service& service) {
  for (const Value& old : items_at(facts.service(service.name)->spec(), kMountsPath)) {
    const std::string source = text_at(old, "Source");
    const auto mounts_it = [&](const Service& each) {
      return std::ranges::any_of(items_at(each.spec, kMountsPath), [&](const Value& mount) {
        const std::string path = text_at(mount, "Source");
        const bool is_renamed = may_be_former_path(each.spec, path, source) &&
                                content_of(facts, facts.self, source) == Content::kMissing;
        return path == source || is_renamed;
      });
    };
    const std::string target = text_at(old, "Target");
    const bool is_replaced =
        find_item(items_at(service.spec, kMountsPath), "Target", target) != nullptr;
    // The service would start on other files, even if another one still has the old ones.
    const bool stays =
        is_replaced ? mounts_it(service) : std::ranges::any_of(stack.services, mounts_it);
    if (source.empty() || !is_data_mount(old) || stays) continue;
    stack.warnings.insert(format("{} no longer gets its data at {}, which stays behind in {}",
                                 service.key, target, place_of_mount(facts, service, source)));
  }
}

void warn_of_unread_files(Stack& stack, const Facts& facts, const Service& service) {
  for (const Value& mount : items_at(service.spec, kMountsPath)) {
    const auto edited = facts.edit_times.find(text_at(mount, "Source"));
    if (edited == facts.edit_times.end()) continue;
    for (const control::ListedTask& each : facts.service(service.name)->seen.tasks) {
      const services::TaskStatus& status = each.task().status();
      if (static_cast<manager::TaskState>(status.state()) != manager::TaskState::kRunning ||
          edited->second <= WallTime{status.running_at()}) {
        continue;
      }
      const std::string advice =
          each.task().node_id() == facts.self
              ? format("if it reads the file only at its start, run `shoal compose restart {}`",
                       service.key)
              : format("it reads the file of {}", each.node());
      stack.warnings.insert(
          format("{} has changed since {} started, and the task stays; {}, or bind the file with "
                 ":ro to deploy each edit",
                 edited->first, service.key, advice));
      break;
    }
  }
}

}  // namespace shoal::cli::deploy
