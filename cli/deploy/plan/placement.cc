// Keeps each service with its data, and with whatever else it has only on one host.
//
// Services that share a local volume or a bind form a group, which runs on one node. A single task
// with volumes needs only a stable slot. All other groups get a constraint on their node's ID.
#include <algorithm>
#include <numeric>

#include "cli/deploy/plan/draft.h"
#include "model/placement/constraint.h"
#include "model/placement/platform.h"
#include "model/placement/runtime.h"
#include "model/settings/service_labels.h"

namespace shoal::cli::deploy {
namespace {

constexpr std::string_view kPinPrefix = "node.id==";
constexpr char kChooseNode[] = "add node.hostname==NAME to deploy.placement.constraints";

bool is_available(const manager::Node& node) {
  return node.status.state == manager::NodeState::kReady &&
         node.spec.availability == manager::Availability::kActive;
}

std::string named_runtime(const Value& spec) {
  const std::string set = text_at(spec, "TaskTemplate.ContainerSpec.Runtime");
  return set.empty() ? entry_at(spec, "Labels", manager::kRuntimeLabel) : set;
}

// A job has no update order, and cannot be stable.
bool can_be_stable(const Draft& draft) {
  return text_at(draft.service.spec, "UpdateConfig.Order") == "stop-first" &&
         text_at(draft.service.spec, "RollbackConfig.Order") == "stop-first";
}

// Returns the node that an earlier deployment has chosen for the service, or "".
std::string pinned_node(const Deployed* deployed) {
  if (deployed == nullptr) return "";
  for (const std::string& constraint : texts_at(deployed->spec(), kConstraintsPath)) {
    if (constraint.starts_with(kPinPrefix)) return constraint.substr(kPinPrefix.size());
  }
  return "";
}

std::string last_node(const Deployed& deployed) {
  const services::Task* last = nullptr;
  for (const control::ListedTask& each : deployed.seen.tasks) {
    const int64_t since = each.task().status().running_at();
    if (since > (last == nullptr ? 0 : last->status().running_at())) last = &each.task();
  }
  return last == nullptr ? pinned_node(&deployed) : last->node_id();
}

bool has_mount(const Deployed& deployed, const std::string& source) {
  return std::ranges::any_of(items_at(deployed.spec(), kMountsPath), [&](const Value& mount) {
    return text_at(mount, "Source") == source ||
           text_at(mount, "VolumeOptions.DriverConfig.Options.device") == source;
  });
}

// Returns the node on which Shoal has last used the volume, or "".
std::string known_node(const Facts& facts, const std::string& stack, const LocalVolume& volume) {
  if (volume.adopted) return facts.self;
  const auto recorded = facts.recorded_nodes.find(volume.name);
  if (recorded != facts.recorded_nodes.end() && facts.node(recorded->second) != nullptr) {
    return recorded->second;
  }
  for (const auto& [name, deployed] : facts.services) {
    if (deployed.stack() != stack || !has_mount(deployed, volume.source)) continue;
    std::string node = last_node(deployed);
    if (facts.node(node) != nullptr) return node;
  }
  return "";
}

// `engine` is "Shoal" or "Docker".
std::vector<std::string> nodes_with(const Facts& facts, const char* engine,
                                    const std::string& volume) {
  std::vector<std::string> nodes;
  for (const auto& [node, survey] : facts.surveys) {
    const Value::Array& volumes = items_at(at(survey, engine), "Volumes");
    if (find_item(volumes, "Name", volume) != nullptr) nodes.push_back(node);
  }
  return nodes;
}

class Group {
 public:
  explicit Group(std::vector<Draft*> members)
      : members_(std::move(members)), first_(*members_.front()), facts_(first_.facts) {}

  void place() {
    for (Draft* member : members_) note_needs(*member);
    if (homes_.size() > 1) return refuse_conflict();
    std::string node = homes_.empty() ? "" : homes_.begin()->first;
    const bool pinned = needs_pin();
    if (pinned && node.empty()) node = choose_node();
    if (pinned && node.empty()) {
      return first_.refuse("", "no active node meets the constraints of " + names());
    }
    if (!node.empty() && !check_node(node)) return;
    for (Draft* member : members_) keep_on(*member, node, pinned);
  }

 private:
  bool allows(const std::string& id) const {
    const manager::Node* const node = facts_.node(id);
    const auto allows_member = [&](const Draft* member) {
      return std::ranges::all_of(texts_at(member->service.spec, kConstraintsPath),
                                 [&](const std::string& text) {
                                   const auto constraint = manager::Constraint::parse(text);
                                   return !constraint || constraint->allows(*node);
                                 });
    };
    return node != nullptr && std::ranges::all_of(members_, allows_member);
  }

  std::string names() const {
    std::vector<std::string> keys;
    keys.reserve(members_.size());
    for (const Draft* member : members_) keys.push_back(member->service.key);
    return listed(keys);
  }

  std::string hostnames(std::vector<std::string> nodes) const {
    for (std::string& node : nodes) node = facts_.hostname(node);
    std::ranges::sort(nodes);
    return shortened(nodes);
  }

  void note_needs(Draft& member) {
    for (const LocalVolume& volume : member.volumes) locate(member, volume);
    const std::string pin = pinned_node(member.deployed);
    for (const std::string& tie : member.host_ties) {
      homes_.emplace(pin.empty() ? facts_.self : pin, tie);
    }
    for (const std::string& path : member.binds) {
      const bool had_it = member.deployed != nullptr && has_mount(*member.deployed, literal(path));
      const std::string before = had_it ? last_node(*member.deployed) : "";
      homes_.emplace(before.empty() ? facts_.self : before, path);
      if (!pin.empty()) homes_.emplace(pin, "its earlier deployment");
    }
  }

  void locate(Draft& member, const LocalVolume& volume) {
    const std::string what = "volume " + volume.name;
    const std::string known = known_node(facts_, member.stack.name, volume);
    if (allows(known)) {
      homes_.emplace(known, what);
      return;
    }
    std::vector<std::string> found = nodes_with(facts_, "Shoal", volume.name);
    if (found.empty() && known.empty()) return note_missing(member, volume);
    const std::string holders = hostnames(known.empty() ? found : std::vector{known});
    std::erase_if(found, [&](const std::string& node) { return !allows(node); });
    if (found.size() == 1) {
      homes_.emplace(found.front(), what);
      declares_ = true;
    } else if (found.empty()) {
      member.refuse("volumes",
                    joined({what, " is on ", holders, ", where ", names(),
                            " may not run; change the constraints, or copy the volume"}));
    } else {
      member.refuse("volumes", joined({what, " exists on ", hostnames(found),
                                       "; to choose the node with the right data, ", kChooseNode}));
    }
  }

  void note_missing(Draft& member, const LocalVolume& volume) const {
    if (facts_.surveys.empty()) return;
    const std::string what = "volume " + volume.name;
    if (volume.external) {
      return member.refuse("volumes",
                           joined({"no node has the external ", what, "; create it with ",
                                   "`shoal volume create ", volume.name, "`"}));
    }
    std::vector<std::string> silent;
    for (const auto& [node, survey] : facts_.surveys) {
      if (survey.is_null()) silent.push_back(node);
    }
    if (const auto in_docker = nodes_with(facts_, "Docker", volume.name); !in_docker.empty()) {
      member.warn(
          joined({what, " starts empty, because Shoal does not use the one that Docker has on ",
                  hostnames(in_docker)}));
    } else if (!silent.empty() && member.deployed == nullptr) {
      member.warn(joined(
          {what, " starts empty; these nodes could not be searched for it: ", hostnames(silent)}));
    }
  }

  void refuse_conflict() {
    std::vector<std::string> needs;
    needs.reserve(homes_.size());
    for (const auto& [node, why] : homes_) needs.push_back(facts_.hostname(node) + " for " + why);
    std::ranges::sort(needs);
    first_.refuse("", joined({"one node must run ", names(), ", which would need ", listed(needs),
                              "; deploy from the node that has the data, or ", kChooseNode}));
  }

  bool needs_pin() const {
    if (members_.size() > 1 || !first_.binds.empty() || !first_.host_ties.empty()) return true;
    if (first_.volumes.empty()) return false;
    const bool shared = !std::ranges::all_of(first_.volumes, &LocalVolume::per_replica);
    return !can_be_stable(first_) || (shared && first_.replicas() > 1);
  }

  std::string choose_node() const {
    for (const Draft* member : members_) {
      if (allows(pinned_node(member->deployed))) return pinned_node(member->deployed);
    }
    std::string chosen;
    for (const manager::Node& node : facts_.nodes) {
      const auto runs = [&](const Draft* member) {
        return manager::supports_platform(node.description, member->image.platforms) &&
               manager::has_runtime(node.description, named_runtime(member->service.spec));
      };
      const bool fits = is_available(node) && allows(node.id.str());
      if (!fits || !std::ranges::all_of(members_, runs)) continue;
      if (chosen.empty() || node.id.view() == facts_.self) chosen = node.id.str();
    }
    return chosen;
  }

  // A service that is already there may wait for its node. A new one is not sent to wait.
  bool check_node(const std::string& id) {
    const manager::Node* const node = facts_.node(id);
    const bool all_deployed = std::ranges::count(members_, nullptr, &Draft::deployed) == 0;
    if (allows(id) && (all_deployed || is_available(*node))) return true;
    const char* const problem = node == nullptr ? "has left the cluster; "
                                : !allows(id)   ? "may not run it; "
                                                : "is down, paused or drained; activate it, or ";
    const std::string why = homes_.empty() ? "its volumes" : homes_.begin()->second;
    first_.refuse("", joined({"it needs node ", facts_.hostname(id), " for ", why,
                              ", and that node ", problem, kChooseNode}));
    return false;
  }

  void keep_on(Draft& member, const std::string& node, bool pinned) const {
    Value& spec = member.service.spec;
    const std::string pin = joined({kPinPrefix, node});
    if (pinned && std::ranges::count(texts_at(spec, kConstraintsPath), pin) == 0) {
      member.append(kConstraintsPath, pin);
    }
    std::vector<std::string> reasons;
    reasons.reserve(member.volumes.size());
    for (const LocalVolume& volume : member.volumes) reasons.push_back(volume.shown);
    migrate::append(reasons, member.binds);
    migrate::append(reasons, member.host_ties);
    if (reasons.empty()) return;
    const std::string where = node.empty() ? "the node where it starts" : facts_.hostname(node);
    member.service.decisions.push_back("stays on " + where + ", with " + shortened(reasons));
    if (member.volumes.empty() || !can_be_stable(member)) return;
    put_entry(spec, "Labels", manager::kStableLabel, "true");
    if (!node.empty() && (declares_ || member.deployed == nullptr)) {
      put_entry(spec, "Labels", manager::kDataNodesLabel, "1=" + node);
    }
  }

  const std::vector<Draft*> members_;
  Draft& first_;
  const Facts& facts_;
  std::map<std::string, std::string> homes_;  // the nodes that the group needs, each with a reason
  bool declares_ = false;                     // The managers do not know where a volume is.
};

// Removes the needs that do not tie all replicas to one node, or that the file's placement
// overrides.
void apply_own_placement(Draft& draft) {
  Value& spec = draft.service.spec;
  const bool opted_out = entry_at(spec, "Labels", manager::kStableLabel) == "false";
  const bool spreads =
      draft.is_global() ||
      (draft.replicas() > 1 && (draft.has_own_placement() ||
                                std::ranges::all_of(draft.volumes, &LocalVolume::per_replica)));
  const bool leaves_binds = draft.has_own_placement() && !draft.binds.empty();
  const bool leaves_volumes = (spreads || opted_out) && !draft.volumes.empty();
  if (leaves_volumes && !opted_out) {
    draft.service.decisions.emplace_back("each replica has the volumes of its own node");
  }
  if (leaves_binds) {
    draft.service.decisions.push_back("needs " + shortened(draft.binds) + " on each of its nodes");
  }
  const bool has_data = leaves_volumes || (leaves_binds && draft.has_writable_mount);
  if (has_data && can_be_stable(draft) && !opted_out && !draft.is_global()) {
    put_entry(spec, "Labels", manager::kStableLabel, "true");
  }
  if (leaves_volumes) draft.volumes.clear();
  if (draft.has_own_placement()) {
    draft.binds.clear();
    draft.host_ties.clear();
  } else if (draft.needs_manager) {
    draft.append(kConstraintsPath, "node.role==manager");
    draft.service.decisions.emplace_back("runs on a manager, for the Docker socket");
  }
}

}  // namespace

bool needs_survey(const Project& project, const Facts& facts) {
  for (const auto& [key, service] : members_at(project.model, "services")) {
    const Deployed* const deployed = facts.service(project.name_of("services", key));
    if (deployed == nullptr) return true;
    for (const Value& item : items_at(service, "volumes")) {
      const std::string source = text_at(item, "source");
      if (text_at(item, "type") != "volume" || source.empty()) continue;
      // A constraint may send the service to a copy of its volume.
      if (!items_at(service, "deploy.placement.constraints").empty()) return true;
      if (!has_mount(*deployed, project.name_of("volumes", source))) return true;
    }
  }
  return false;
}

void place_services(std::vector<Draft>& drafts) {
  std::vector<size_t> group_of(drafts.size());
  std::iota(group_of.begin(), group_of.end(), 0);
  std::map<std::string, size_t> first_user;
  for (size_t i = 0; i < drafts.size(); ++i) {
    apply_own_placement(drafts[i]);
    std::vector<std::string> shared = drafts[i].binds;
    for (const LocalVolume& volume : drafts[i].volumes) shared.push_back(volume.name);
    for (const std::string& name : shared) {
      const size_t from = group_of[i];
      const size_t to = group_of[first_user.emplace(name, i).first->second];
      std::ranges::replace(group_of, from, to);
    }
  }
  std::map<size_t, std::vector<Draft*>> groups;
  for (size_t i = 0; i < drafts.size(); ++i) groups[group_of[i]].push_back(&drafts[i]);
  for (auto& [number, members] : groups) Group(std::move(members)).place();
}

}  // namespace shoal::cli::deploy
