#include "cli/deploy/plan/rollback_plan.h"

#include <algorithm>

#include "base/types/format.h"
#include "base/types/strings.h"
#include "cli/deploy/plan/data_facts.h"
#include "cli/deploy/plan/release_document.h"
#include "cli/deploy/plan/release_report.h"
#include "model/policy/rules.h"
#include "model/settings/service_codecs.h"
#include "model/settings/service_labels.h"

namespace shoal::cli::deploy {
namespace {

void copy_label(const Value& from, const char* key, Value& to) {
  migrate::drop_entry(to, "Labels", key);
  const std::string value = entry_at(from, "Labels", key);
  if (!value.empty()) put_entry(to, "Labels", key, value);
}

Value spec_in_effect(const Deployed& deployed) {
  const auto state =
      static_cast<manager::UpdateState>(deployed.seen.state.service().update().state());
  const Value& previous = at(deployed.document, "PreviousSpec");
  const bool in_effect =
      previous.is_null() || manager::has_taken_effect(state, deployed.seen.state.current() != 0);
  return in_effect ? deployed.spec() : previous;
}

std::set<std::string> rules_in(const std::string& label) {
  std::set<std::string> rules;
  for (const std::string_view written : split(label, ',')) {
    std::string rule(written);
    std::erase_if(rule, [](unsigned char each) { return std::isspace(each) != 0; });
    if (!rule.empty() && rule != "none") rules.insert(std::move(rule));
  }
  return rules;
}

// Builds the stack of a release, as it fits the cluster today.
class ReturnStack {
 public:
  ReturnStack(const std::string& project, const manager::Release& release, const Value& document,
              const Facts& facts, bool old_secrets)
      : release_(release), document_(document), facts_(facts), old_secrets_(old_secrets) {
    stack_.name = project;
    for (const auto& [name, deployed] : facts.services) {
      if (!is_deployed_for(deployed, project)) continue;
      const Value spec = spec_in_effect(deployed);
      for (const Value& mount : items_at(spec, kMountsPath)) {
        if (is_data_mount(mount)) written_.insert(text_at(mount, "Source"));
      }
    }
    written_.erase("");
  }

  Stack build() && {
    for (const Value& item : items_at(document_, "Services")) {
      Service service{text_at(item, "Key"), text_at(item, "Spec.Name"), at(item, "Spec")};
      // A service goes back even if one that it needs cannot.
      for (const Value& each : items_at(item, "Dependencies")) {
        service.dependencies.push_back({text_at(each, "Key"), false, flag_at(each, "OnlyStarted")});
      }
      const Deployed* const deployed = facts_.service(service.name);
      if (deployed == nullptr) {
        send_to_data(service.name, service.spec);
      } else if (!is_deployed_for(*deployed, stack_.name)) {
        refuse("service " + service.name + " exists outside this project; rename or remove it");
      } else {
        keep_data(*deployed, service);
        if (!old_secrets_) keep_secrets(*deployed, service.spec);
      }
      add_networks(service.spec);
      for (const FileKind* kind : {&kSecret, &kConfig}) {
        for (const Value& use : items_at(service.spec, kind->uses)) {
          add_file({kind, text_at(use, kind->name_key)});
        }
      }
      stack_.services.push_back(std::move(service));
    }
    return std::move(stack_);
  }

 private:
  void refuse(std::string why) { stack_.refusals.insert(std::move(why)); }

  std::vector<const manager::Node*> nodes_with_data(const Deployed& deployed,
                                                    const std::string& name) const {
    std::vector<const manager::Node*> nodes;
    for (const services::SlotHome& home : facts_.homes) {
      if (&home == facts_.home(name, home.slot()) && !home.storage().empty()) {
        nodes.push_back(facts_.node(home.node_id()));
      }
    }
    const bool is_tied =
        !items_at(deployed.spec(), kMountsPath).empty() ||
        find_item(items_at(deployed.spec(), kPortsPath), "PublishMode", "host") != nullptr;
    if (nodes.empty() && is_tied) nodes.push_back(facts_.node(pinned_node(&deployed)));
    return nodes;
  }

  void keep_data(const Deployed& deployed, Service& service) {
    const Value present = spec_in_effect(deployed);
    Value& spec = service.spec;
    const auto describe = [this](const Value& mount) {
      const std::string source = text_at(mount, "Source");
      return manager::MountPlace{source, text_at(mount, "Target"), written_.contains(source)};
    };
    const Value::Array earlier = items_at(spec, kMountsPath);
    Value::Array mounts =
        manager::with_data_mounts(earlier, items_at(present, kMountsPath), describe);
    bool keeps_mounts = false;
    for (const Value& mount : mounts) {
      if (find_item(earlier, "Source", text_at(mount, "Source")) != nullptr) continue;
      keeps_mounts = true;
      stack_.warnings.insert(
          format("{} keeps its present data at {}, which that release did not have", service.key,
                 text_at(mount, "Target")));
    }
    if (keeps_mounts) {
      std::ranges::sort(mounts, {}, [](const Value& mount) { return text_at(mount, "Target"); });
      put(spec, kMountsPath, std::move(mounts));
      for (const char* path : {"UpdateConfig.Order", "RollbackConfig.Order"}) {
        if (!at(present, path).is_null()) put(spec, path, at(present, path));
      }
      for (const char* key : {manager::kStableLabel, manager::kDirectoryLabel})
        copy_label(present, key, spec);
    }
    for (const char* key :
         {manager::kDataNodesLabel, manager::kReleaseLabel, manager::kHostnamesLabel}) {
      copy_label(deployed.spec(), key, spec);
    }
    const std::vector<std::string> current = texts_at(deployed.spec(), kConstraintsPath);
    if ((keeps_mounts && !pinned_node(&deployed).empty()) ||
        manager::keeps_constraints(texts_at(spec, kConstraintsPath), current,
                                   nodes_with_data(deployed, service.name))) {
      put(spec, kConstraintsPath, array_of(current));
    }
  }

  // A later release has removed the service, and its data may have moved under another name.
  void send_to_data(const std::string& name, Value& spec) {
    for (const char* key : {manager::kDataNodesLabel, manager::kReleaseLabel}) {
      migrate::drop_entry(spec, "Labels", key);
    }
    const services::SlotHome* newest = nullptr;
    Value::Array mounts = items_at(spec, kMountsPath);
    for (Value& mount : mounts) {
      for (const services::SlotHome& home : facts_.homes) {
        if (!home.storage().contains(text_at(mount, "Source"))) continue;
        if (!facts_.is_of_first_slot(home)) continue;
        if (newest == nullptr || home.since() > newest->since()) newest = &home;
        // A directory that has gone since must not come back empty.
        if (text_at(mount, "Type") == "bind") put(mount, "BindOptions.CreateMountpoint", false);
      }
    }
    const manager::Node* const node = newest == nullptr ? nullptr : facts_.node(newest->node_id());
    if (node == nullptr) return;
    put(spec, kMountsPath, std::move(mounts));
    put(spec, kConstraintsPath,
        array_of(manager::repinned(texts_at(spec, kConstraintsPath), *node)));
    if (at(spec, "Mode.Replicated").is_null()) return;
    put_entry(spec, "Labels", manager::kDataNodesLabel,
              format("{}={}", facts_.first_slot(name), node->id.str()));
  }

  bool is_bound_file(const std::string& name) const {
    return std::ranges::count(texts_at(document_, "BoundFiles"), name) != 0;
  }

  // A secret is often replaced by one with another name.
  void keep_secrets(const Deployed& deployed, Value& spec) {
    Value::Array uses = items_at(spec, kSecret.uses);
    for (Value& use : uses) {
      const std::string name = text_at(use, kSecret.name_key);
      const Value* const present = find_item(items_at(deployed.spec(), kSecret.uses), "File.Name",
                                             text_at(use, "File.Name"));
      if (present == nullptr || is_bound_file(name) ||
          text_at(*present, kSecret.name_key) == name) {
        continue;
      }
      put(use, kSecret.name_key, at(*present, kSecret.name_key));
      note_kept_secret(text_at(use, kSecret.name_key));
    }
    put(spec, kSecret.uses, std::move(uses));
  }

  void note_kept_secret(const std::string& name) {
    stack_.warnings.insert("secret " + name +
                           " is newer than that release, and stays (see --old-secrets)");
  }

  void add_networks(const Value& spec) {
    for (const Value& use : items_at(spec, kNetworksPath)) {
      const std::string name = text_at(use, "Target");
      Network& network = stack_.networks[name];
      const auto is_it = [&](const Value& each) {
        return text_at(each, "Name") == name && text_at(each, "Scope") == "swarm";
      };
      if (settings::is_predefined_network(name) || std::ranges::any_of(facts_.networks, is_it))
        continue;
      const Value* const request = at(document_, "Networks").find(name);
      if (request == nullptr) refuse("network " + name + " no longer exists; create it again");
      if (request != nullptr) network.request = *request;
    }
  }

  void add_file(const FileName& name) {
    const std::string what = format("{} {}", name.first->noun, name.second);
    const auto stored = facts_.files.find(name);
    File& file = stack_.files[name];
    if (stored == facts_.files.end()) {
      return refuse(
          format("{} no longer exists; create it with `shoal {} create {} FILE`, or deploy that "
                 "release's files",
                 what, name.first->noun, name.second));
    }
    if (stack_of(at(stored->second, "Spec.Labels")) != stack_.name) return;
    const bool is_secret = name.first == &kSecret && !is_bound_file(name.second);
    const auto version = release_.files.find(manager::TaskFileId(text_at(stored->second, "ID")));
    const auto comparison = facts_.comparisons.find(name);
    if (version == release_.files.end() || comparison == facts_.comparisons.end()) {
      const std::string lost = "the managers do not have that release's version of " + what;
      if (!is_secret) stack_.warnings.insert(lost + ", so the present one stays");
      if (is_secret && old_secrets_) refuse(lost + "; omit --old-secrets");
    } else if (!is_secret || old_secrets_) {
      file = {at(stored->second, "Spec"), "", version->second};
    } else if (!comparison->second.same_data) {
      note_kept_secret(name.second);
    }
  }

  const manager::Release& release_;
  const Value& document_;
  const Facts& facts_;
  const bool old_secrets_;
  std::set<std::string> written_;  // the sources of the mounts that have the project's data
  Stack stack_;
};

void note_dangers(const Service& service, const Deployed& deployed, Plan& plan) {
  const Value& present = deployed.spec();
  for (const char* label : {policy::kInLabel, policy::kOutLabel, policy::kPublishedLabel}) {
    if (at(present, "Labels").find(label) == nullptr) continue;
    if (!std::ranges::includes(rules_in(entry_at(present, "Labels", label)),
                               rules_in(entry_at(service.spec, "Labels", label)))) {
      plan.lost_policies.push_back(
          format("{} gets rules that its network policy {} lacks now", service.key, label));
    }
  }
  const bool keeps_data = std::ranges::any_of(items_at(present, kMountsPath), is_data_mount) ||
                          entry_at(present, "Labels", manager::kStableLabel) == "true";
  if (!service.is_job() && keeps_data &&
      text_at(present, kImagePath) != text_at(service.spec, kImagePath)) {
    plan.risks.push_back({service.key + " gets another image, and keeps its data",
                          "an older server may refuse or damage data that a newer one has written",
                          "changes the image of a service with data"});
  }
}

void adapt_step(const Service& service, const Deployed* deployed, ServiceStep& step) {
  step.start = step.force = false;
  step.stays_stopped = service.runs_at_deployment();
  if (deployed == nullptr) return;
  step.stays_stopped = step.stays_stopped || deployed->seen.state.service().stopped();
  if (step.stays_stopped) std::erase(step.changes, kAnotherAttempt);
  if (!step.changes.empty()) return;
  step.relabels = entry_at(deployed->spec(), "Labels", manager::kChangedInLabel) !=
                  entry_at(service.spec, "Labels", manager::kChangedInLabel);
  step.action = step.relabels ? Action::kUpdate : Action::kKeep;
}

}  // namespace

Result<Plan> plan_return(const std::string& project, const manager::Release& release, Facts facts,
                         bool old_secrets) {
  const Value document = SHOAL_TRY(migrate::parse_document(release.document));
  if (number_at(document, "Format") != kReleaseFormat) {
    return unimplemented("a newer version of Shoal has stored that release: upgrade this command");
  }
  Stack stack = ReturnStack(project, release, document, facts, old_secrets).build();
  for (const Service& service : stack.services) facts.images[service.key] = {};
  std::set<std::string> foreign;
  for (const auto& [name, deployed] : facts.services) {
    if (!is_deployed_for(deployed, project)) foreign.insert(name);
  }
  Plan plan = make_plan(std::move(stack), facts, foreign, true);
  plan.returns = true;
  // A later rollback may go forward again, and would need them.
  std::erase_if(plan.orphans, [](const Orphan& orphan) { return orphan.noun != "service"; });
  for (const Service& service : plan.stack.services) {
    const Deployed* const deployed = facts.service(service.name);
    adapt_step(service, deployed, plan.services.at(service.key));
    if (deployed != nullptr) note_dangers(service, *deployed, plan);
  }
  return plan;
}

}  // namespace shoal::cli::deploy
