#include "cli/deploy/plan/stack.h"

#include <algorithm>
#include <ranges>

#include "base/types/format.h"
#include "base/types/strings.h"
#include "cli/deploy/plan/differences.h"
#include "cli/deploy/plan/draft.h"
#include "cli/deploy/plan/keys.h"
#include "cli/deploy/plan/second_servers.h"
#include "model/placement/constraint.h"
#include "model/placement/platform.h"
#include "model/project_services.h"
#include "model/rules/service_rules.h"
#include "model/settings/service_codecs.h"
#include "model/settings/service_labels.h"
#include "model/settings/service_spec.h"
#include "model/settings/spec_schema.h"
#include "model/spec/limits.h"
#include "model/spec/task_spec.h"
#include "model/wire/service_wire.h"

namespace shoal::cli::deploy {
namespace {

void translate_image(Draft& draft) {
  const Image& image = draft.image;
  if (!image.problem.empty()) draft.refuse("image", image.problem);
  draft.set_in_container("Image",
                         image.pin.empty() ? draft.project.image_of(draft.service.key) : image.pin);
  for (const std::string& platform : image.platforms) {
    const auto parts = std::ranges::to<std::vector<std::string>>(split(platform, '/'));
    draft.append(kPlatformsPath, Value::object({{"Architecture", parts.back()}, {"OS", parts[0]}}));
  }
  const auto runs_it = [&](const manager::Node& node) {
    return manager::supports_platform(node.description, image.platforms);
  };
  if (std::ranges::all_of(draft.facts.nodes, runs_it)) return;
  draft.service.decisions.push_back("runs only on nodes with " + shortened(image.platforms));
  if (image.pending.empty() && std::ranges::none_of(draft.facts.nodes, runs_it)) {
    draft.refuse("image", "no node has the image's platform " + shortened(image.platforms));
  }
}

// A dependency that a profile has disabled is not required, or Compose would have failed.
void translate_dependencies(Draft& draft) {
  for (const auto& [key, dependency] : members_at(draft.source, "depends_on")) {
    if (draft.project.entry("services", key).is_null()) continue;
    const bool required = at(dependency, "required").is_null() || flag_at(dependency, "required");
    draft.service.dependencies.push_back({key, required,
                                          text_at(dependency, "condition") == "service_started",
                                          flag_at(dependency, "restart")});
  }
}

// Applies the managers' checks, so that no service is refused after another one has changed.
Status check_spec(Draft& draft) {
  size_t count = 0;
  const auto any_id = [&count](const auto&) {
    const std::string digits = std::to_string(++count);
    return std::string(kIdLength - digits.size(), 'a') + digits;
  };
  const auto network_id = [&](const std::string& name) {
    return settings::is_predefined_network(name) ? name : any_id(name);
  };
  const settings::NormalizedSpec normal =
      settings::normalize_spec(with_ids(draft.service.spec, network_id, any_id));
  if (!normal.mistake.empty()) return invalid_argument(normal.mistake);
  settings::TranslatedSpec translated = settings::translate_spec(normal.spec);
  SHOAL_TRY(translated.status);
  translated.spec.mutable_task()->set_container(translated.container.SerializeAsString());
  const manager::ServiceSpec spec = SHOAL_TRY(manager::wire::from_wire(translated.spec));
  for (const auto& problem : find_label_problems(spec, summarize_container(spec.task).labels)) {
    if (problem.refused) draft.refuse("labels", problem.cause + ": " + problem.remedy);
  }
  for (const std::string& text : spec.task.placement.constraints) {
    SHOAL_TRY(manager::Constraint::parse(text));
  }
  for (const std::string& text : spec.task.placement.spread) SHOAL_TRY(manager::spread_label(text));
  SHOAL_TRY(manager::check_service_spec(spec));
  SHOAL_TRY(check_service_limits(spec));
  return check_tasks_can_run(spec);
}

// Returns whether a container in a node's survey is one that Compose has started for the service.
bool runs_service(const Draft& draft, const Value& container) {
  if (!flag_at(container, "Running") || !text_at(container, "Service").empty()) return false;
  const std::string name = text_at(container, "Name");
  for (const char* separator : {"-", "_"}) {
    const std::string prefix =
        format("{}{}{}{}", draft.stack.name, separator, draft.service.key, separator);
    if (name.starts_with(prefix) &&
        name.find_first_not_of("0123456789", prefix.size()) == std::string::npos) {
      return true;
    }
  }
  const auto is_ours = [&](const std::string& each) { return draft.stack.networks.contains(each); };
  return name == text_at(draft.source, "container_name") &&
         std::ranges::any_of(texts_at(container, "Networks"), is_ours);
}

// Two servers must not open the same data.
void refuse_running_containers(const std::vector<Draft>& drafts, const Facts& facts, Stack& stack) {
  const bool is_deployed = std::ranges::any_of(
      facts.services, [&](const auto& service) { return service.second.stack() == stack.name; });
  const auto refuse = [&](const std::string& node, const std::string& program) {
    // For a deployed project, `shoal compose stop` stops the services.
    const std::string command =
        is_deployed && program == "shoal"
            ? format(
                  "shoal stop $(shoal ps -q -f label=com.docker.compose.project={} -f "
                  "label=com.docker.compose.oneoff)",
                  stack.name)
            : format("{} compose -p {} stop", program, stack.name);
    stack.refusals.insert(
        format("the project still runs in containers on {}; stop them there with `{}`, which keeps "
               "their data",
               facts.hostname(node), command));
  };
  for (const Value& container : facts.containers) {
    const std::string state = text_at(container, "State");
    if (state != "exited" && state != "created" && state != "dead") refuse(facts.self, "shoal");
  }
  for (const auto& [node, survey] : facts.surveys) {
    for (const char* engine : {"Shoal", "Docker"}) {
      for (const Value& container : items_at(at(survey, engine), "Containers")) {
        const auto is_its = [&](const Draft& draft) { return runs_service(draft, container); };
        if (std::ranges::any_of(drafts, is_its)) refuse(node, to_lowercase(engine));
      }
    }
  }
}

void add_in_order(std::vector<Draft>& drafts, Stack& stack) {
  std::set<std::string> added;
  const auto is_added = [&](const Dependency& each) { return added.contains(each.key); };
  for (size_t before = SIZE_MAX; before != added.size();) {
    before = added.size();
    for (const Draft& draft : drafts) {
      const Service& service = draft.service;
      if (std::ranges::all_of(service.dependencies, is_added) && added.insert(service.key).second) {
        stack.services.push_back(service);
      }
    }
  }
  for (Draft& draft : drafts) {
    if (!added.contains(draft.service.key)) draft.refuse("depends_on", "it leads into a cycle");
  }
}

// A service that the project still has may be created only late in the deployment.
void keep_reserved_names(std::vector<Draft>& drafts) {
  std::set<std::string, std::less<>> aliases;
  for (const Draft& draft : drafts) {
    for (const Value& use : items_at(draft.service.spec, kNetworksPath)) {
      for (std::string& alias : texts_at(use, "Aliases")) aliases.insert(std::move(alias));
    }
  }
  for (Draft& draft : drafts) {
    Value& spec = draft.service.spec;
    const char* const key = manager::kReservedNamesLabel;
    if (draft.deployed == nullptr || !entry_at(spec, "Labels", key).empty()) continue;
    const std::string reserved = entry_at(draft.deployed->spec(), "Labels", key);
    std::vector<std::string_view> names = split(reserved, ',');
    std::erase_if(names, [&](std::string_view name) { return !aliases.contains(name); });
    if (!names.empty()) put_entry(spec, "Labels", key, join(names, ","));
  }
}

// The services with the keys in `released` get the rules of the release that has deployed them.
Stack translate_with(const Project& project, const Facts& facts,
                     const std::set<std::string>& released) {
  Stack stack;
  stack.name = project.name;
  check_keys(project, stack);
  std::vector<Draft> drafts;
  for (const auto& [key, source] : members_at(project.model, "services")) {
    const std::string name = project.name_of("services", key);
    drafts.push_back(
        {project, facts, stack, source, facts.service(name), facts.images.at(key), {key, name}});
    Draft& draft = drafts.back();
    draft.keeps_former_defaults = released.contains(key);
    draft.keeps_released_rules =
        released.contains(key) &&
        entry_at(draft.deployed->spec(), "Labels", manager::kPromptRestartLabel).empty();
    if (draft.deployed != nullptr && draft.deployed->stack() != stack.name) {
      draft.refuse("", "service " + name + " exists outside this stack; choose another name");
    }
    for (const auto step : {translate_settings, translate_image, translate_dependencies,
                            translate_mounts, translate_files, translate_networks, translate_ports,
                            unset_variables, tie_to_host, choose_policies}) {
      step(draft);
    }
  }
  place_services(drafts);
  keep_reserved_names(drafts);
  for (Draft& draft : drafts) {
    keep_identity(draft);
    note_caveats(draft);
    if (const Status valid = check_spec(draft); !valid) draft.refuse("", valid.error().message);
  }
  refuse_running_containers(drafts, facts, stack);
  add_in_order(drafts, stack);
  return stack;
}

// `former` and `current` are the translations by an earlier release's rules and by today's. The
// former stays if the service is unchanged, or if only the new rules would replace its tasks.
bool needs_released_rules(Value deployed, const Value& former, const Value& current) {
  migrate::drop_entry(deployed, "Labels", kDirectoryLabel);
  const auto keeps_tasks = [&deployed](const Value& spec) {
    Value changed = deployed;
    put(changed, "TaskTemplate", at(spec, "TaskTemplate"));
    return differences(deployed, changed).empty();
  };
  return differences(deployed, former).empty() || (keeps_tasks(former) && !keeps_tasks(current));
}

}  // namespace

bool Service::is_job() const {
  return !at(spec, "Mode.ReplicatedJob").is_null() || !at(spec, "Mode.GlobalJob").is_null();
}

bool Service::runs_at_deployment() const {
  return is_job() && entry_at(spec, "Labels", manager::kScheduleLabel).empty();
}

Value with_ids(Value spec, const std::function<std::string(const std::string&)>& network,
               const std::function<std::string(const FileName&)>& file) {
  const auto edit = [&spec](const char* path, const auto& change) {
    Value::Array items = items_at(spec, path);
    std::ranges::for_each(items, change);
    put(spec, path, std::move(items));
  };
  edit(kNetworksPath, [&](Value& use) { put(use, "Target", network(text_at(use, "Target"))); });
  for (const FileKind* kind : {&kSecret, &kConfig}) {
    edit(kind->uses,
         [&](Value& use) { put(use, kind->id_key, file({kind, text_at(use, kind->name_key)})); });
  }
  return spec;
}

Value spec_with_names(const Deployed& deployed, const Facts& facts) {
  const auto name_of = [&](const std::string& id) {
    const Value* const network = find_item(facts.networks, "Id", id);
    return network == nullptr ? id : text_at(*network, "Name");
  };
  return with_ids(deployed.spec(), name_of, [](const FileName&) { return std::string(); });
}

Stack translate(const Project& project, const Facts& facts) {
  Stack current = translate_with(project, facts, {});
  std::set<std::string> released;
  for (const Service& service : current.services) {
    const Deployed* const deployed = facts.service(service.name);
    // Only the newer rules set this label.
    if (deployed != nullptr &&
        entry_at(deployed->spec(), "Labels", manager::kServerLabel).empty()) {
      released.insert(service.key);
    }
  }
  if (released.empty()) return current;
  const Stack former = translate_with(project, facts, released);
  for (const Service& service : current.services) {
    const auto old = std::ranges::find(former.services, service.key, &Service::key);
    if (!released.contains(service.key) || old == former.services.end()) continue;
    if (!needs_released_rules(spec_with_names(*facts.service(service.name), facts), old->spec,
                              service.spec)) {
      released.erase(service.key);
    }
  }
  return released.empty() ? current : translate_with(project, facts, released);
}

}  // namespace shoal::cli::deploy
