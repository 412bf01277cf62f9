// Keeps the hostname and the image of a server with data.
//
// The managers keep a slot's hostname from its first task on. A new service only has to tell them
// the name that the server had in Compose, or under another name in the file.
#include <algorithm>

#include "base/types/format.h"
#include "base/types/strings.h"
#include "cli/deploy/plan/data_facts.h"
#include "model/settings/service_labels.h"

namespace shoal::cli::deploy {
namespace {

// Keeps the label short. Servers that depend on their hostnames have few replicas.
constexpr uint64_t kMaxInheritedHostnames = 32;

bool writes_to(const Draft& draft, const services::SlotHome& home) {
  return std::ranges::any_of(items_at(draft.service.spec, kMountsPath), [&](const Value& mount) {
    return !flag_at(mount, "ReadOnly") && has_storage(home, text_at(mount, "Source"));
  });
}

std::string inherited_hostname(const Draft& draft, uint32_t slot) {
  constexpr size_t kHostnameDigits = 12;
  const services::SlotHome* const own = draft.facts.home(draft.service.name, slot);
  if (own != nullptr && !own->task_hostname().empty()) return "";
  const std::string image = draft.project.image_of(draft.service.key);
  for (const services::SlotHome& home : draft.facts.homes) {
    const bool renamed = home.slot() == slot && home.image_name() == image &&
                         !is_in_project(draft.project, home.service()) && writes_to(draft, home);
    if (renamed) return home.task_hostname();
  }
  for (const ComposeContainer& each : compose_containers(draft.facts, draft.service.key, slot)) {
    if (each.has_run() && (draft.node.empty() || each.node == draft.node)) {
      return text_at(*each.summary, "Id").substr(0, kHostnameDigits);
    }
  }
  return "";
}

void inherit_hostnames(Draft& draft) {
  Value& spec = draft.service.spec;
  if (draft.deployed != nullptr || !text_at(draft.source, "hostname").empty() ||
      text_at(draft.source, "network_mode") == "host" ||
      !entry_at(spec, "Labels", manager::kHostnamesLabel).empty()) {
    return;
  }
  std::vector<std::string> entries;
  for (uint32_t slot = 1; slot <= std::min(draft.replicas(), kMaxInheritedHostnames); ++slot) {
    const std::string name = inherited_hostname(draft, slot);
    if (!name.empty()) entries.push_back(format("{}={}", slot, name));
  }
  if (!entries.empty()) put_entry(spec, "Labels", manager::kHostnamesLabel, join(entries, ","));
}

void report_older_image(Draft& draft, const ImageChange& change) {
  if (!change.is_downgrade() && !change.may_be_stale()) return;
  const std::string cause =
      format("this node's image {}{} older than the one that has last used the data",
             draft.project.image_of(draft.service.key), change.is_downgrade() ? " is" : " may be");
  const char* const remedy =
      "; pull or load the current image here, or give this one another tag and name that in the "
      "file";
  if (change.may_be_stale() && draft.deployed != nullptr) {
    draft.warn(format("it keeps its image, because {}{}", cause, remedy));
  } else if (change.may_be_stale() && change.is_downgrade()) {
    draft.refuse("image", cause + remedy);
  } else {
    draft.warn(cause);
  }
}

}  // namespace

void keep_identity(Draft& draft) {
  const auto change = draft.facts.image_changes.find(draft.service.key);
  if (change != draft.facts.image_changes.end()) report_older_image(draft, change->second);
  if (draft.has_slots() && draft.has_writable_mount) inherit_hostnames(draft);
}

}  // namespace shoal::cli::deploy
