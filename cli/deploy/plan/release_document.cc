#include "cli/deploy/plan/release_document.h"

#include <algorithm>

#include "cli/deploy/plan/differences.h"
#include "cli/deploy/plan/draft.h"
#include "cli/deploy/plan/release_report.h"
#include "model/container/project.h"
#include "model/data_ties.h"
#include "model/needed_images.h"
#include "model/project_services.h"
#include "model/settings/service_labels.h"

namespace shoal::cli::deploy {
namespace {

using manager::Release;
using manager::ServiceCode;

// Another attempt and a restart bring nothing new.
bool changes_release(const ServiceStep& step) {
  return step.action == Action::kCreate ||
         std::ranges::any_of(step.changes, [](const std::string& change) {
           return change != kAnotherAttempt && !change.starts_with(kRestartAfter) &&
                  !change.starts_with(kEditedFile);
         });
}

Service service_that_runs(const Facts& facts, const Stack& stack, const std::string& name) {
  const Deployed& deployed = *facts.service(name);
  Service service{entry_at(deployed.spec(), "Labels", manager::kServiceKeyLabel), name,
                  spec_with_names(deployed, facts)};
  if (service.key.empty()) service.key = name.substr(std::min(stack.name.size() + 1, name.size()));
  for (const char* label : {manager::kUpdateGraceLabel, manager::kMovingLabel}) {
    migrate::drop_entry(service.spec, "Labels", label);
  }
  state_extensions(service.spec);
  return service;
}

// Returns the request that creates a network of the stack, or null for any other network.
Value network_definition(const Facts& facts, const Stack& stack, const std::string& name) {
  const auto defined = stack.networks.find(name);
  if (defined != stack.networks.end()) return defined->second.definition;
  const Value* const network = find_item(facts.networks, "Name", name);
  Value request;
  if (network == nullptr || stack_of(at(*network, "Labels")) != stack.name) return request;
  for (const char* key :
       {"Name", "Driver", "Attachable", "Internal", "EnableIPv6", "Options", "Labels"}) {
    put(request, key, at(*network, key));
  }
  migrate::drop_entry(request, "Options", "com.docker.network.driver.overlay.vxlanid_list");
  return request;
}

class ReleaseWriter {
 public:
  ReleaseWriter(const Facts& facts, const Stack& stack) : facts_(facts), stack_(stack) {}

  bool has(const std::string& name) const { return release_.services.contains(name); }

  void add(const Service& service, const ServiceCode& code) {
    manager::ReleasedService& released = release_.services[service.name] = {code};
    Value dependencies = Value::array();
    for (const Dependency& dependency : service.dependencies) {
      const auto name = names_.find(dependency.key);
      if (name == names_.end()) continue;
      released.dependencies.push_back(name->second);
      dependencies.push(
          Value::object({{"Key", dependency.key}, {"OnlyStarted", dependency.only_started}}));
    }
    names_[service.key] = service.name;
    services_.push(Value::object(
        {{"Key", service.key}, {"Spec", service.spec}, {"Dependencies", dependencies}}));
    for (const Value& use : items_at(service.spec, kNetworksPath)) {
      const std::string name = text_at(use, "Target");
      Value request = network_definition(facts_, stack_, name);
      if (!request.is_null()) put_entry(networks_, "", name, std::move(request));
    }
    for (const Value& use : items_at(service.spec, kSecret.uses)) note_bound_file(service, use);
  }

  Release finish(uint64_t number) && {
    release_.number = number;
    release_.document = Value::object({{"Format", kReleaseFormat},
                                       {"Services", services_},
                                       {"Networks", networks_},
                                       {"BoundFiles", array_of(bound_files_)}})
                            .json();
    return std::move(release_);
  }

 private:
  void note_bound_file(const Service& service, const Value& use) {
    const std::string name = text_at(use, kSecret.name_key);
    if (name != name_for_path(service.name, text_at(use, "File.Name"))) return;
    const auto file = stack_.files.find({&kSecret, name});
    const bool has_key =
        file == stack_.files.end() || file->second.data.find("-----BEGIN ") != std::string::npos;
    if (!has_key) bound_files_.insert(name);
  }

  const Facts& facts_;
  const Stack& stack_;
  Release release_;
  std::map<std::string, std::string> names_;  // by key
  Value services_ = Value::array();
  Value networks_ = Value::Object();
  std::set<std::string> bound_files_;
};

Value without_places(Value spec) {
  put(spec, kConstraintsPath, Value::array());
  put(spec, kMountsPath, Value::array());
  for (const char* label :
       {manager::kDataNodesLabel, manager::kReleaseLabel, manager::kHostnamesLabel,
        manager::kDirectoryLabel, manager::kReservedNamesLabel}) {
    migrate::drop_entry(spec, "Labels", label);
  }
  return spec;
}

}  // namespace

uint64_t next_release_number(const manager::ProjectHistory& history,
                             const manager::ProjectCode& running) {
  uint64_t last = history.releases.empty() ? 0 : history.releases.back().number;
  for (const auto& [name, code] : running) last = std::max(last, code.changed_in);
  return last + 1;
}

Release adopted_release(const Facts& facts, const Stack& stack) {
  const manager::ProjectCode running = running_code(facts, stack.name);
  ReleaseWriter writer(facts, stack);
  for (const Service& planned : stack.services) {
    if (!running.contains(planned.name)) continue;
    Service service = service_that_runs(facts, stack, planned.name);
    service.dependencies = planned.dependencies;
    writer.add(service, running.at(planned.name));
  }
  for (const auto& [name, code] : running) {
    if (!writer.has(name)) writer.add(service_that_runs(facts, stack, name), code);
  }
  Release release =
      std::move(writer).finish(std::max<uint64_t>(next_release_number({}, running) - 1, 1));
  release.outcome = manager::ReleaseOutcome::kAdopted;
  for (const auto& [name, code] : running) {
    const services::Service& service = facts.service(name)->seen.state.service();
    release.created_at = std::max(release.created_at, WallTime{service.updated_at()});
    for (const services::FileUse& use : service.spec().task().files()) {
      const auto file =
          facts.files.find({use.kind() == services::SECRET ? &kSecret : &kConfig, use.name()});
      if (file == facts.files.end() || stack_of(at(file->second, "Spec.Labels")) != stack.name) {
        continue;
      }
      uint64_t& version = release.files[manager::TaskFileId(use.file_id())];
      version = std::max({version, use.data_version(), uint64_t{1}});
    }
  }
  return release;
}

Release planned_release(Plan& plan, const Facts& facts, uint64_t number) {
  const manager::ProjectCode running = running_code(facts, plan.stack.name);
  ReleaseWriter writer(facts, plan.stack);
  for (Service& service : plan.stack.services) {
    const auto known = running.find(service.name);
    const bool is_new = known == running.end() || changes_release(plan.services.at(service.key));
    const ServiceCode code =
        is_new ? ServiceCode{number, manager::image_key(text_at(service.spec, kImagePath))}
               : known->second;
    migrate::drop_entry(service.spec, "Labels", manager::kChangedInLabel);
    if (code.changed_in != 0) {
      put_entry(service.spec, "Labels", manager::kChangedInLabel, std::to_string(code.changed_in));
    }
    writer.add(service, code);
  }
  for (const auto& [name, code] : running) {
    const auto is_it = [&name = name](const Orphan& each) {
      return each.noun == "service" && each.name == name;
    };
    if (writer.has(name) || (plan.prunes && std::ranges::any_of(plan.orphans, is_it))) continue;
    writer.add(service_that_runs(facts, plan.stack, name), code);
  }
  return std::move(writer).finish(number);
}

bool is_same_release(const Release& one, const Release& other) {
  const Result<Value> first = migrate::parse_document(one.document);
  const Result<Value> second = migrate::parse_document(other.document);
  if (!first || !second || one.services != other.services) return false;
  return std::ranges::all_of(items_at(*first, "Services"), [&](const Value& service) {
    const Value* const counterpart =
        find_item(items_at(*second, "Services"), "Spec.Name", text_at(service, "Spec.Name"));
    return counterpart != nullptr && differences(without_places(at(service, "Spec")),
                                                 without_places(at(*counterpart, "Spec")))
                                         .empty();
  });
}

}  // namespace shoal::cli::deploy
