#include "cli/deploy/plan/plan.h"

#include <algorithm>

#include "api/view/container_view.h"
#include "base/types/format.h"
#include "cli/deploy/plan/differences.h"
#include "cli/deploy/plan/missed_changes.h"
#include "cli/deploy/plan/open_ports.h"
#include "cli/deploy/plan/proxies.h"
#include "cli/deploy/plan/second_servers.h"
#include "cli/deploy/plan/watch.h"
#include "model/policy/rules.h"

namespace shoal::cli::deploy {
namespace {

std::vector<FileName> files_of(const Value& spec) {
  std::vector<FileName> names;
  for (const FileKind* kind : {&kSecret, &kConfig}) {
    for (const Value& use : items_at(spec, kind->uses)) {
      names.emplace_back(kind, text_at(use, kind->name_key));
    }
  }
  return names;
}

// Returns the ports that are published in this mode, such as "8080/tcp".
std::set<std::string> ports_of(const Value& spec, const std::string& mode) {
  std::set<std::string> ports;
  for (const Value& port : items_at(spec, kPortsPath)) {
    const uint64_t number = number_at(port, "PublishedPort");
    if (number == 0 || text_at(port, "PublishMode") != mode) continue;
    ports.insert(std::to_string(number) + "/" + text_at(port, "Protocol"));
  }
  return ports;
}

// Returns a port that two services cannot both have, or "". Host-mode ports are compared only with
// `same_node`.
std::string common_port(const Value& one, const Value& other, bool same_node) {
  for (const std::string mode : {"ingress", "host"}) {
    for (const std::string other_mode : {"ingress", "host"}) {
      if (mode == "host" && other_mode == "host" && !same_node) continue;
      const std::set<std::string> taken = ports_of(other, other_mode);
      for (const std::string& port : ports_of(one, mode)) {
        if (taken.contains(port)) return "port " + port;
      }
    }
  }
  return "";
}

// Returns a volume or a directory that both services write to, or "".
std::string common_data(const Value& one, const Value& other) {
  for (const Value& mount : items_at(one, kMountsPath)) {
    std::string source = text_at(mount, "Source");
    if (source.empty() || source.ends_with(".sock") || flag_at(mount, "ReadOnly")) continue;
    for (const Value& theirs : items_at(other, kMountsPath)) {
      const std::string path = text_at(theirs, "Source");
      if (flag_at(theirs, "ReadOnly")) continue;
      if (path == source || may_be_former_path(one, source, path)) return source;
    }
  }
  return "";
}

bool changes_tasks(const Value& before, Value after) {
  for (const char* key : {"Labels", "Mode", "UpdateConfig", "RollbackConfig"})
    put(after, key, at(before, key));
  return !differences(before, after).empty();
}

void warn_of_down_nodes(Stack& stack, const Facts& facts) {
  std::vector<std::string> hosts;
  for (const manager::Node& node : facts.nodes) {
    if (node.status.state == manager::NodeState::kDown) hosts.push_back(node.description.hostname);
  }
  if (!hosts.empty()) stack.warnings.insert(silent_nodes_warning(hosts));
}

// The routing mesh carries requests over the ingress network, whatever the project's networks are.
void warn_of_clear_ingress(Stack& stack, const Facts& facts) {
  const auto publishes = [](const Service& each) {
    return find_item(items_at(each.spec, kPortsPath), "PublishMode", "ingress") != nullptr;
  };
  if (std::ranges::none_of(stack.services, publishes)) return;
  const auto ingress = std::ranges::find_if(
      facts.networks, [](const Value& network) { return flag_at(network, "Ingress"); });
  const bool exists = ingress != facts.networks.end();
  if (exists ? has_encryption(*ingress) : facts.encrypts_by_default) return;
  const std::string name = exists ? text_at(*ingress, "Name") : "ingress";
  stack.crosses_clear_ingress = true;
  stack.warnings.insert(
      format("requests to published ports travel between nodes in cleartext, because network {} "
             "is not encrypted; run `{}`{}",
             name, encryption_command(name), exists ? "" : " after this deployment"));
}

class Planner {
 public:
  Planner(Plan& plan, const Facts& facts) : plan_(plan), stack_(plan.stack), facts_(facts) {}

  void plan_files() {
    for (const auto& [name, file] : stack_.files) {
      if (file.spec.is_null()) continue;
      const auto stored = facts_.files.find(name);
      if (stored == facts_.files.end()) {
        plan_.files[name] = Action::kCreate;
        continue;
      }
      const FileComparison comparison = comparison_of(name);
      const bool same =
          comparison.same_data && comparison.outdated_services.empty() &&
          changed_keys(at(stored->second, "Spec.Labels"), at(file.spec, "Labels")).empty();
      plan_.files[name] = same ? Action::kKeep : Action::kUpdate;
    }
  }

  void plan_service(const Service& service) {
    ServiceStep& step = plan_.services[service.key];
    const Deployed* const deployed = facts_.service(service.name);
    const Image& image = facts_.images.at(service.key);
    if (!image.pending.empty()) {
      plan_.images[entry_at(service.spec, "Labels", kImageLabel)] = image.pending;
    }
    if (deployed == nullptr) {
      step.action = Action::kCreate;
      return;
    }
    const Value before = spec_with_names(*deployed, facts_);
    step.changes = differences(before, service.spec);
    if (changes_tasks(before, service.spec)) replaced_.insert(service.key);
    const size_t spec_changes = step.changes.size();
    if (!image.pending.empty() && std::ranges::count(step.changes, "image") == 0) {
      step.changes.push_back("perhaps the image, once it is " + image.pending);
    }
    for (const FileName& name : files_of(service.spec)) {
      const auto action = plan_.files.find(name);
      if (action == plan_.files.end() || action->second != Action::kUpdate) continue;
      const FileComparison comparison = comparison_of(name);
      if (!comparison.same_data || comparison.outdated_services.contains(service.name)) {
        step.changes.push_back(format("{} {}", name.first->noun, name.second));
      }
    }
    if (step.changes.size() > spec_changes) replaced_.insert(service.key);
    step.start = deployed->seen.state.service().stopped();
    for (const std::string& path : find_edited_files(plan_, facts_, service)) {
      step.changes.push_back(kEditedFile + path);
      step.force = true;
      replaced_.insert(service.key);
    }
    if (!service.is_job()) plan_restart(service, deployed->seen, step);
    if (!step.changes.empty() || service.runs_at_deployment()) step.action = Action::kUpdate;
    if (std::ranges::count(step.changes, "mode") != 0) step.action = Action::kRecreate;
    note_lost_policy(service, deployed->spec());
    find_left_storage(plan_, facts_, service);
  }

  void find_orphans(const std::set<std::string>& disabled) {
    std::set<std::string> networks;
    std::set<FileName> files;
    for (const auto& [name, deployed] : facts_.services) {
      const bool wanted = std::ranges::count(stack_.services, name, &Service::name) != 0;
      const bool orphan = !wanted && deployed.stack() == stack_.name && !disabled.contains(name);
      const bool goes_first = check_conflicts(name, deployed, orphan);
      if (orphan)
        plan_.orphans.push_back({"service", name, text_at(deployed.document, "ID"), goes_first});
      if (orphan || wanted) continue;
      for (const Value& use : items_at(deployed.spec(), kNetworksPath)) {
        networks.insert(text_at(use, "Target"));
      }
      for (const FileName& file : files_of(deployed.spec())) files.insert(file);
    }
    for (const auto& [name, file] : facts_.files) {
      if (stack_of(at(file, "Spec.Labels")) != stack_.name) continue;
      if (stack_.files.contains(name) || files.contains(name)) continue;
      plan_.orphans.push_back({name.first->noun, name.second, text_at(file, "ID")});
    }
    for (const Value& network : facts_.networks) {
      const std::string name = text_at(network, "Name");
      if (stack_of(at(network, "Labels")) != stack_.name || stack_.networks.contains(name))
        continue;
      const std::string id = text_at(network, "Id");
      if (!networks.contains(id)) plan_.orphans.push_back({"network", name, id});
    }
  }

  void check_own_ports() {
    for (const Service& service : stack_.services) {
      for (const Service& other : stack_.services) {
        if (&other == &service) break;
        const std::string port = common_port(service.spec, other.spec, false);
        if (!port.empty()) refuse(service, other.key + " publishes " + port + " too");
      }
    }
  }

 private:
  // Starts what `compose up` would start. An update that changes the tasks does so by itself.
  void plan_restart(const Service& service, const Observation& seen, ServiceStep& step) {
    const bool ended = !step.start && has_ended_replica(seen);
    step.start = step.start || ended;
    for (const Dependency& dependency : service.dependencies) {
      if (!dependency.restarts || !replaced_.contains(dependency.key) ||
          replaced_.contains(service.key))
        continue;
      step.changes.push_back(kRestartAfter + dependency.key);
      step.force = true;
    }
    if (step.changes.empty() && has_unfinished_update(seen)) {
      step.changes.emplace_back(kAnotherAttempt);
    }
    step.force = step.force || (ended && !step.changes.empty());
  }

  FileComparison comparison_of(const FileName& name) const {
    const auto found = facts_.comparisons.find(name);
    return found == facts_.comparisons.end() ? FileComparison() : found->second;
  }

  void note_lost_policy(const Service& service, const Value& before) {
    const auto audits = [](const Value& spec) {
      return entry_at(spec, "Labels", policy::kModeLabel) == "audit";
    };
    for (const char* label : {policy::kInLabel, policy::kOutLabel, policy::kPublishedLabel}) {
      if (at(before, "Labels").find(label) == nullptr) continue;
      if (at(service.spec, "Labels").find(label) == nullptr) {
        plan_.lost_policies.push_back(format("{} loses its network policy {}", service.key, label));
      } else if (audits(service.spec) && !audits(before)) {
        plan_.lost_policies.push_back(
            format("{} only audits its network policy {}", service.key, label));
      }
    }
  }

  void refuse(const Service& service, const std::string& why) {
    stack_.refusals.insert("services." + service.key + ": " + why);
  }

  // Returns whether the deployed service is an orphan that must go before the others start.
  bool check_conflicts(const std::string& name, const Deployed& deployed, bool orphan) {
    bool goes_first = false;
    for (const Service& service : stack_.services) {
      if (service.name == name) continue;
      std::string what = common_port(service.spec, deployed.spec(), orphan);
      if (what.empty() && orphan && facts_.service(service.name) == nullptr) {
        what = common_data(service.spec, deployed.spec());
      }
      if (what.empty()) continue;
      goes_first = orphan;
      if (orphan && plan_.prunes) {
        note_lost_policy(service, deployed.spec());  // The service has been renamed.
        continue;
      }
      const char* const remedy =
          orphan ? "the project no longer has that service, so deploy with --prune"
          : deployed.stack() == stack_.name ? "first deploy that service without the port"
                                            : "publish another port";
      refuse(service, format("service {} has {}; {}", name, what, remedy));
    }
    return goes_first;
  }

  Plan& plan_;
  Stack& stack_;
  const Facts& facts_;
  std::set<std::string> replaced_;  // the keys of the services whose tasks change
};

void add_line(std::string& text, std::string verb, const std::string& rest) {
  constexpr size_t kVerbWidth = 9;
  verb.resize(kVerbWidth, ' ');
  text += format("  {}{}\n", verb, rest);
}

// Returns whether it has shown the decisions.
bool add_service_lines(std::string& text, const Service& service, const ServiceStep& step,
                       bool all_decisions) {
  const char* verb = step.action == Action::kKeep       ? "keep"
                     : step.action == Action::kCreate   ? "create"
                     : step.action == Action::kRecreate ? "replace"
                                                        : "update";
  if (step.action == Action::kKeep && step.start) verb = "start";
  if (step.relabels) verb = "keep";
  if (service.runs_at_deployment() && !step.stays_stopped) verb = "run";
  add_line(text, verb,
           format("{}{}{}{}{}", service.is_job() ? "job " : "service ", service.key,
                  step.changes.empty() ? "" : ": ", shortened(step.changes),
                  !step.stays_stopped || step.relabels || step.action == Action::kKeep ? ""
                  : service.is_job() ? " (without running it)"
                                     : " (stays stopped)"));
  // An everyday release need not repeat the decisions.
  const auto is_routine = [](const std::string& change) {
    static const std::set<std::string> kWords = {"image",  "variable", "command", "secret",
                                                 "config", "another",  "restart", "edited"};
    return kWords.contains(change.substr(0, change.find(' ')));
  };
  if (!all_decisions && step.action != Action::kCreate &&
      std::ranges::all_of(step.changes, is_routine)) {
    return false;
  }
  for (const std::string& decision : service.decisions) add_line(text, "", "  " + decision);
  return true;
}

// Returns the caveats of the services whose decisions it has shown.
std::string add_services(std::string& text, const Plan& plan, bool all_decisions) {
  std::map<std::string, std::vector<std::string>> keys;
  for (const Service& service : plan.stack.services) {
    if (!add_service_lines(text, service, plan.services.at(service.key), all_decisions)) continue;
    for (const std::string& caveat : service.caveats) keys[caveat].push_back(service.key);
  }
  std::string caveats = keys.empty() ? "" : "These settings work differently on a cluster:\n";
  for (const auto& [caveat, services] : keys) {
    caveats += format("  {} ({})\n", caveat, shortened(services));
  }
  return caveats;
}

}  // namespace

Plan make_plan(Stack stack, const Facts& facts, const std::set<std::string>& disabled, bool prune) {
  Plan plan;
  plan.stack = std::move(stack);
  plan.prunes = prune;
  Planner planner(plan, facts);
  planner.plan_files();
  for (const Service& service : plan.stack.services) planner.plan_service(service);
  planner.check_own_ports();
  planner.find_orphans(disabled);
  warn_of_local_discovery(plan.stack, facts);
  warn_of_down_nodes(plan.stack, facts);
  warn_of_clear_ingress(plan.stack, facts);
  return plan;
}

std::string plan_text(const Plan& plan, bool all_decisions) {
  const Stack& stack = plan.stack;
  std::string text = "Plan for " + stack.name + ":\n";
  for (const auto& [name, pending] : plan.images) {
    add_line(text, pending == "built" ? "build" : "pull", "image " + name);
  }
  for (const DockerRestarts& each : plan.docker_restarts) {
    add_line(
        text, "update",
        format("Docker's {} on {} to `restart: unless-stopped`", listed(each.names), each.host));
  }
  for (const VolumeCopy& copy : plan.copies) {
    add_line(text, "copy",
             format("volume {} from Docker on {} ({})", copy.volume.name, copy.host,
                    rough_size(copy.bytes)));
  }
  for (const auto& [name, network] : stack.networks) {
    if (network.request.is_null()) continue;
    const char* const encrypted =
        stack.crosses_clear_ingress ? "encrypted except for published ports" : "encrypted";
    add_line(text, "create",
             format("network {}, {}{}", name,
                    has_encryption(network.request) ? encrypted : "not encrypted",
                    network.bridge.empty() ? "" : ", in place of Compose's bridge"));
  }
  for (const FileKind* kind : {&kSecret, &kConfig}) {
    for (const auto& [name, action] : plan.files) {
      if (name.first != kind || action == Action::kKeep) continue;
      add_line(text, action == Action::kCreate ? "create" : "update",
               format("{} {}", kind->noun, name.second));
    }
  }
  const std::string caveats = add_services(text, plan, all_decisions);
  for (const Orphan& orphan : plan.orphans) {
    add_line(text, plan.prunes ? "remove" : "leave",
             format("{} {}{}", orphan.noun, orphan.name,
                    plan.prunes ? "" : ", which the project no longer has (see --prune)"));
  }
  text += caveats;
  if (!stack.ignored.empty()) {
    text += "These keys have no meaning on a cluster: " + listed(stack.ignored) + "\n";
  }
  for (const std::string& warning : stack.warnings) text += "Warning: " + warning + "\n";
  for (const std::string& loss : plan.lost_policies) text += "Warning: " + loss + "\n";
  for (const DataRisk& risk : plan.risks) {
    text += format("Warning: {}; {}\n", risk.cause, risk.remedy);
  }
  return text;
}

}  // namespace shoal::cli::deploy
