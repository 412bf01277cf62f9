#include "cli/deploy/plan/data_facts.h"

#include <algorithm>

#include "base/types/format.h"

namespace shoal::cli::deploy {

bool is_available(const manager::Node* node) {
  return node != nullptr && node->status.state == manager::NodeState::kReady &&
         node->spec.availability == manager::Availability::kActive;
}

bool is_in_project(const Project& project, const std::string& service) {
  return std::ranges::any_of(members_at(project.model, "services"), [&](const auto& each) {
    return project.name_of("services", each.first) == service;
  });
}

std::string pinned_node(const Deployed* deployed) {
  return deployed == nullptr ? "" : manager::pin_in(texts_at(deployed->spec(), kConstraintsPath));
}

std::string last_node(const Deployed& deployed) {
  if (std::string pin = pinned_node(&deployed); !pin.empty()) return pin;
  const services::Task* last = nullptr;
  for (const control::ListedTask& each : deployed.seen.tasks) {
    const int64_t since = each.task().status().running_at();
    if (since > (last == nullptr ? 0 : last->status().running_at())) last = &each.task();
  }
  return last == nullptr ? "" : last->node_id();
}

bool is_data_mount(const Value& mount) {
  return !flag_at(mount, "ReadOnly") &&
         (text_at(mount, "Type") == "volume" || manager::is_data_path(text_at(mount, "Source")));
}

bool has_mount(const Deployed* deployed, const std::string& source) {
  if (deployed == nullptr) return false;
  return std::ranges::any_of(items_at(deployed->spec(), kMountsPath), [&](const Value& mount) {
    return text_at(mount, "Source") == source ||
           text_at(mount, "VolumeOptions.DriverConfig.Options.device") == source;
  });
}

bool has_storage(const services::SlotHome& home, const std::string& name) {
  const std::string escaped = literal(name);
  return std::any_of(home.storage().begin(), home.storage().end(),
                     [&](const auto& each) { return each.second == escaped; });
}

Value storage_report(const Facts& facts, const std::string& node, const std::string& storage) {
  const auto survey = facts.project_surveys.find(node);
  if (survey == facts.project_surveys.end()) return {};
  const Value* const report = at(survey->second, "Storage").find(storage);
  return report == nullptr ? Value() : *report;
}

Content content_of(const Facts& facts, const std::string& node, const std::string& storage) {
  const std::string content = text_at(storage_report(facts, node, storage), "Content");
  if (content == "missing") return Content::kMissing;
  if (content == "empty") return Content::kEmpty;
  return content == "files" ? Content::kFiles : Content::kUnknown;
}

std::vector<std::string> holders_of(const Facts& facts, const std::string& storage) {
  std::vector<std::string> nodes;
  for (const auto& [node, survey] : facts.surveys) {
    const Content content = content_of(facts, node, storage);
    if (content == Content::kEmpty || content == Content::kFiles ||
        find_item(items_at(survey, "Shoal.Volumes"), "Name", storage) != nullptr) {
      nodes.push_back(node);
    }
  }
  return nodes;
}

bool is_outdated_copy(const Facts& facts, const std::string& node, const std::string& storage) {
  const auto nodes = facts.outdated_copies.find(storage);
  return nodes != facts.outdated_copies.end() && nodes->second.contains(node);
}

bool is_older_copy(const Facts& facts, const std::string& storage, const std::string& copy,
                   const std::string& original) {
  const Value report = storage_report(facts, copy, storage);
  return !at(report, "Modified").is_null() &&
         number_at(report, "Modified") <
             number_at(storage_report(facts, original, storage), "Modified");
}

std::vector<ComposeContainer> compose_containers(const Facts& facts, const std::string& key,
                                                 uint32_t number) {
  std::vector<ComposeContainer> out;
  const auto add = [&](const std::string& node, bool in_docker, const Value::Array& containers) {
    for (const Value& container : containers) {
      const auto label = [&](const char* name) {
        return entry_at(container, "Labels", format("com.docker.compose.{}", name));
      };
      if (label("service") != key || label("oneoff") == "True") continue;
      if (label("container-number") == std::to_string(number))
        out.push_back({node, in_docker, &container});
    }
  };
  add(facts.self, false, facts.containers);
  for (const auto& [node, survey] : facts.project_surveys) {
    if (node != facts.self) add(node, false, items_at(survey, "Containers.Shoal"));
    add(node, true, items_at(survey, "Containers.Docker"));
  }
  std::ranges::stable_partition(out, [&](const auto& each) { return each.node == facts.self; });
  return out;
}

}  // namespace shoal::cli::deploy
