#include "cli/deploy/plan/second_servers.h"

#include <algorithm>

#include "base/types/format.h"
#include "cli/deploy/plan/draft.h"
#include "model/container/project.h"
#include "model/project_services.h"

namespace shoal::cli::deploy {
namespace {

// Returns paths and the names of volumes.
std::set<std::string> written_places(const Value& spec) {
  std::set<std::string> places;
  for (const Value& mount : items_at(spec, kMountsPath)) {
    const Value& options = at(mount, "VolumeOptions.DriverConfig.Options");
    std::string place = text_at(options, "device");
    if (place.empty() || text_at(options, "type") == "tmpfs") place = text_at(mount, "Source");
    if (place.empty() || flag_at(mount, "ReadOnly") || place.ends_with(".sock") ||
        is_on_every_host(place)) {
      continue;
    }
    const std::string subpath = text_at(mount, "VolumeOptions.Subpath");
    places.insert(subpath.empty() ? place : format("{}/{}", place, subpath));
  }
  return places;
}

bool runs_a_server(const Value& spec) {
  return number_at(spec, "Mode.Replicated.Replicas") != 0 || !at(spec, "Mode.Global").is_null();
}

bool is_new_server(const Service& service, const Facts& facts) {
  return facts.service(service.name) == nullptr && runs_a_server(service.spec);
}

// The service may have been renamed together with its project.
bool is_same_server(const Service& service, const std::string& name, const Deployed& other) {
  if (name == manager::project_service_name(other.stack(), service.key)) return true;
  for (const char* key : {"Command", "Args"}) {
    const std::string path = format("{}.{}", kContainerPath, key);
    if (texts_at(service.spec, path) != texts_at(other.spec(), path)) return false;
  }
  return !entry_at(other.spec(), "Labels", kDirectoryLabel).empty() &&
         entry_at(other.spec(), "Labels", kImageLabel) ==
             entry_at(service.spec, "Labels", kImageLabel);
}

bool are_pinned_apart(const Value& one, const Value& other) {
  for (const std::string& first : texts_at(one, kConstraintsPath)) {
    for (const std::string& second : texts_at(other, kConstraintsPath)) {
      for (const char* pin : {"node.id==", "node.hostname=="}) {
        if (first != second && first.starts_with(pin) && second.starts_with(pin)) return true;
      }
    }
  }
  return false;
}

// Returns a place that both specs write to, if `other` came from this directory, or else "".
std::string common_place(const Value& spec, const Value& other, const ProjectDirectory& directory) {
  if (!runs_a_server(other) || are_pinned_apart(spec, other)) return "";
  const std::string label = entry_at(other, "Labels", kDirectoryLabel);
  const std::string origin = label.substr(label.find(':') + 1);
  const bool same_inode =
      !directory.identity.empty() && label.starts_with(directory.identity + ":");
  // 0.4.0 recorded no directory, so the image is the only sign of the same project.
  const bool may_be_ours =
      label.empty() && !entry_at(other, "Labels", kComposeProjectLabel).empty() &&
      entry_at(other, "Labels", kImageLabel) == entry_at(spec, "Labels", kImageLabel);
  const bool from_here = same_inode || origin == directory.path || may_be_ours;
  const std::set<std::string> own = written_places(spec);
  for (std::string place : written_places(other)) {
    if (same_inode && !own.contains(place) && is_below(place, origin)) {
      place = directory.path + place.substr(origin.size());
    }
    if (own.contains(place) && (from_here || (label.empty() && is_below(place, directory.path)))) {
      return place;
    }
  }
  return "";
}

}  // namespace

void label_with_directory(Stack& stack, const Facts& facts, const ProjectDirectory& directory) {
  for (Service& service : stack.services) {
    const Deployed* const deployed = facts.service(service.name);
    // The label follows the binds to a renamed directory, and is never the only change.
    const bool stays =
        deployed != nullptr && written_places(deployed->spec()) == written_places(service.spec);
    const std::string label = stays ? entry_at(deployed->spec(), "Labels", kDirectoryLabel)
                                    : format("{}:{}", directory.identity, directory.path);
    if (label.empty() || written_places(service.spec).empty()) continue;
    put_entry(service.spec, "Labels", kDirectoryLabel, label);
  }
}

Value question_about_writers(const Stack& stack, const Facts& facts,
                             const ProjectDirectory& directory) {
  Value question;
  for (const Service& service : stack.services) {
    const std::set<std::string> places = written_places(service.spec);
    if (places.empty() || !is_new_server(service, facts)) continue;
    put_entry(question, "Services", service.key, array_of(places));
  }
  if (question.is_null()) return question;
  const auto survey = facts.surveys.find(facts.self);
  put(question, "Docker", survey != facts.surveys.end() && !at(survey->second, "Docker").is_null());
  put(question, "Project", stack.name);
  put(question, "Directory", directory.path);
  return question;
}

void find_second_servers(Plan& plan, const Facts& facts, const ProjectDirectory& directory,
                         const Value::Array& writers) {
  for (const Service& service : plan.stack.services) {
    if (!is_new_server(service, facts)) continue;
    std::map<std::string, std::string> places;  // by project
    for (const auto& [name, other] : facts.services) {
      if (other.stack() == plan.stack.name || !is_same_server(service, name, other)) continue;
      const std::string place = common_place(service.spec, other.spec(), directory);
      if (!place.empty()) places.emplace(other.stack(), place);
    }
    for (const Value& writer : writers) {
      const std::string place = text_at(writer, "Storage");
      if (text_at(writer, "Service") == service.key &&
          (flag_at(writer, "SameDirectory") || is_below(place, directory.path))) {
        places.emplace(text_at(writer, "Project"), place);
      }
    }
    for (const auto& [project, place] : places) {
      // Only the old name also finds the volumes that are named after the project.
      plan.risks.push_back(
          {format("project {} already runs {} on {}{}", project, service.key,
                  place.starts_with('/') ? "" : "volume ", place),
           format("to keep one server with all data, run `shoal deploy -p {}`", project),
           "starts a second server on these files, which can destroy a database"});
    }
  }
}

}  // namespace shoal::cli::deploy
