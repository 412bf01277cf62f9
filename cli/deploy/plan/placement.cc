// Keeps each service with its data, and with whatever else it has only on one host.
//
// Services that share a local volume or a bind form a group, which runs on one node. A single task
// with volumes needs only a stable slot. All other groups get a constraint on their node's ID.
// The groups with existing data are placed first, so that new volumes can join that data.
#include <algorithm>
#include <numeric>
#include <tuple>

#include "base/types/format.h"
#include "base/types/strings.h"
#include "cli/deploy/plan/data_search.h"
#include "model/placement/constraint.h"
#include "model/placement/platform.h"
#include "model/placement/runtime.h"
#include "model/settings/service_labels.h"

namespace shoal::cli::deploy {
namespace {

std::string named_runtime(const Value& spec) {
  const std::string set = text_at(spec, "TaskTemplate.ContainerSpec.Runtime");
  return set.empty() ? entry_at(spec, "Labels", manager::kRuntimeLabel) : set;
}

// A job has no update order, and cannot be stable.
bool can_be_stable(const Draft& draft) {
  return text_at(draft.service.spec, "UpdateConfig.Order") == "stop-first" &&
         text_at(draft.service.spec, "RollbackConfig.Order") == "stop-first";
}

bool has_opted_out(const Draft& draft) {
  return entry_at(draft.service.spec, "Labels", manager::kStableLabel) == "false";
}

bool is_released(const Draft& draft) {
  const services::SlotHome* const home = draft.facts.home(draft.service.name);
  return home != nullptr && home->released();
}

// Returns the node of the earlier deployment, unless the operator has given it up.
std::string standing_pin(const Draft& draft) {
  const std::string pin = pinned_node(draft.deployed);
  return is_released(draft) && !is_available(draft.facts.node(pin)) ? "" : pin;
}

std::string data_nodes_in_file(const Draft& draft) {
  const std::string label = entry_at(draft.source, "deploy.labels", manager::kDataNodesLabel);
  return label.empty() ? entry_at(draft.source, "labels", manager::kDataNodesLabel) : label;
}

bool has_outdated_copy(const Draft& draft, const std::string& node) {
  return std::ranges::any_of(draft.facts.outdated_copies, [&](const auto& storage) {
    return storage.second.contains(node) &&
           (draft.data_binds.contains(storage.first) ||
            std::ranges::contains(draft.volumes, storage.first, &LocalVolume::name));
  });
}

// Returns the node that the file newly names for the first slot's data, or "".
std::string named_data_node(Draft& draft) {
  const Facts& facts = draft.facts;
  const std::string label = data_nodes_in_file(draft);
  if (draft.deployed != nullptr &&
      label == entry_at(draft.deployed->spec(), "Labels", manager::kDataNodesLabel)) {
    return "";
  }
  std::string node;
  const std::string key = format("{}=", facts.first_slot(draft.service.name));
  for (const std::string_view entry : split_words(label, ", ")) {
    if (entry.starts_with(key)) node = entry.substr(key.size());
  }
  // The label may have stayed in the file since before a move.
  const services::SlotHome* const home = facts.home(draft.service.name);
  if (has_outdated_copy(draft, node) && home != nullptr && home->node_id() != node &&
      is_available(facts.node(home->node_id()))) {
    draft.refuse("labels", format("{} names {}, but the data has moved to {}; omit the label",
                                  manager::kDataNodesLabel, facts.hostname(node),
                                  facts.hostname(home->node_id())));
  }
  return node;
}

// The managers take shoal.data-nodes as the operator's choice of a copy. A deployment must not make
// that choice for a slot that is to start empty, nor for files that a move has left behind.
bool may_declare(const Draft& draft, const std::string& node) {
  return !is_released(draft) && !has_outdated_copy(draft, node);
}

// What the groups of one project have in common.
struct ProjectNodes {
  std::map<std::string, size_t> with_data;  // the number of groups, by node ID
  std::map<std::string, manager::Resources> reserved;
};

// A draft, with the storage that does not tie it to other services.
struct GroupMember {
  Draft* draft;
  std::vector<std::string> placed_binds;    // The file chooses their nodes.
  std::vector<LocalVolume> spread_volumes;  // Each replica has its own.
};

class Group {
 public:
  Group(std::vector<GroupMember> parts, ProjectNodes& project)
      : parts_(std::move(parts)),
        first_(*parts_.front().draft),
        facts_(first_.facts),
        project_(project) {
    for (const GroupMember& part : parts_) members_.push_back(part.draft);
  }

  void find_data() {
    const size_t refusals = first_.stack.refusals.size();
    for (Draft* member : members_) {
      const std::string node = named_data_node(*member);
      if (!node.empty()) homes_.emplace(node, "the label of " + member->service.key);
    }
    is_named_ = declares_ = !homes_.empty();
    for (const GroupMember& part : parts_) {
      if (!is_named_) note_needs(part);
    }
    refused_ = first_.stack.refusals.size() != refusals;
    if (homes_.size() == 1) occupy(homes_.begin()->first);
  }

  void place() {
    if (refused_) return;
    if (homes_.size() > 1) return refuse_conflict();
    std::string node = homes_.empty() ? "" : homes_.begin()->first;
    const bool pinned = needs_pin();
    if (node.empty() && (pinned || proposes_node())) {
      node = choose_node(pinned);
      declares_ = true;
      if (!node.empty()) occupy(node);
    }
    if (pinned && node.empty()) {
      return first_.refuse("", "no active node meets the constraints of " + names());
    }
    if (!node.empty() && !check_node(node)) return;
    for (const GroupMember& part : parts_) {
      keep_on(*part.draft, node, pinned);
      declare(part, node, pinned);
      check_binds(part, node, pinned);
    }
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

  void note_needs(const GroupMember& part) {
    Draft& member = *part.draft;
    const AllowsNode allowed = [this](const std::string& node) { return allows(node); };
    const auto note = [this](const DataLocation& found, const std::string& why) {
      if (found.node.empty()) return false;
      homes_.emplace(found.node, why);
      declares_ = declares_ || !found.recorded;
      return true;
    };
    for (const LocalVolume& volume : member.volumes) {
      note(locate_volume(member, volume, allowed), "volume " + volume.name);
    }
    // The first replica takes over the anonymous volumes of Compose's first container.
    for (const LocalVolume& volume : part.spread_volumes) {
      if (member.deployed != nullptr || facts_.home(member.service.name) != nullptr) break;
      if (volume.per_replica) note(locate_volume(member, volume, allowed), volume.shown);
    }
    for (const std::string& path : part.placed_binds) {
      const bool single = member.has_slots() && member.replicas() <= 1 && !has_opted_out(member);
      if (single && member.data_binds.contains(path))
        note(locate_bind(member, path, allowed), path);
    }
    const std::string pin = standing_pin(member);
    for (const std::string& tie : member.host_ties) {
      homes_.emplace(pin.empty() ? facts_.self : pin, tie);
    }
    for (const std::string& path : member.binds) {
      const DataLocation found = locate_bind(member, path, allowed);
      if (!note(found, path)) homes_.emplace(facts_.self, path);
      if (found.recorded || facts_.node(pin) == nullptr) continue;
      if (!has_mount(member.deployed, literal(path))) homes_.emplace(pin, "its earlier deployment");
    }
  }

  void occupy(const std::string& node) {
    const auto has_data = [](const Draft* member) {
      const auto lasts = [&](const LocalVolume& volume) {
        return !volume.per_replica || !member->service.is_job();
      };
      return !member->data_binds.empty() || std::ranges::any_of(member->volumes, lasts);
    };
    if (std::ranges::any_of(members_, has_data)) ++project_.with_data[node];
    project_.reserved[node] = reserved_with_group(node);
  }

  manager::Resources reserved_with_group(const std::string& node) const {
    manager::Resources sum = project_.reserved[node];
    for (const Draft* member : members_) {
      if (member->deployed != nullptr && last_node(*member->deployed) == node) continue;
      add_reservations(member->service.spec, member->replicas(), sum);
    }
    return sum;
  }

  // The managers place a released slot.
  bool proposes_node() const {
    return !is_released(first_) && (starts_with_project() || leaves_empty_home());
  }

  // Returns whether a single task's new volumes go to the project's other data. Only the scheduler
  // knows which generic resources are free.
  bool starts_with_project() const {
    const auto is_new = [&](const LocalVolume& each) {
      return !has_mount(first_.deployed, each.source);
    };
    return std::ranges::any_of(first_.volumes, is_new) && !first_.has_own_placement() &&
           data_nodes_in_file(first_).empty() &&
           items_at(first_.source, "deploy.resources.reservations.generic_resources").empty();
  }

  // The search has found no data that the single task needs, but its slot would wait for its node.
  bool leaves_empty_home() const {
    const services::SlotHome* const home = facts_.home(first_.service.name);
    return home != nullptr && !home->storage().empty() && !allows(home->node_id()) &&
           first_.has_slots() && first_.replicas() <= 1;
  }

  void refuse_conflict() {
    std::vector<std::string> needs;
    needs.reserve(homes_.size());
    for (const auto& [node, why] : homes_) needs.push_back(facts_.hostname(node) + " for " + why);
    std::ranges::sort(needs);
    first_.refuse("", format("one node must run {}, which would need {}; deploy from the node that "
                             "has the data, or {}",
                             names(), listed(needs), kChooseNode));
  }

  bool needs_pin() const {
    if (members_.size() > 1 || !first_.binds.empty() || !first_.host_ties.empty()) return true;
    if (first_.volumes.empty()) return false;
    const bool shared = !std::ranges::all_of(first_.volumes, &LocalVolume::per_replica);
    return !can_be_stable(first_) || (shared && first_.replicas() > 1);
  }

  // Without `pinned`, the scheduler chooses if no node has room.
  std::string choose_node(bool pinned) const {
    for (const Draft* member : members_) {
      if (allows(standing_pin(*member))) return standing_pin(*member);
    }
    std::string chosen;
    std::tuple<bool, size_t, bool> best;
    for (const manager::Node& node : facts_.nodes) {
      const std::string id = node.id.str();
      const manager::NodeDescription& host = node.description;
      const auto runs = [&](const Draft* member) {
        return manager::supports_platform(host, member->image.platforms) &&
               manager::has_runtime(host, named_runtime(member->service.spec));
      };
      if (!is_available(&node) || !allows(id) || !std::ranges::all_of(members_, runs)) continue;
      const manager::Resources needed = reserved_with_group(id);
      const bool has_room = needed.nano_cpus <= host.nano_cpus && needed.memory <= host.memory;
      const std::tuple rank(has_room, project_.with_data[id], id == facts_.self);
      if ((!has_room && !pinned) || (!chosen.empty() && rank <= best)) continue;
      chosen = id;
      best = rank;
    }
    return chosen;
  }

  // A service that is already there may wait for its node. A new one is not sent to wait.
  bool check_node(const std::string& id) {
    const manager::Node* const node = facts_.node(id);
    const bool all_deployed = std::ranges::count(members_, nullptr, &Draft::deployed) == 0;
    if (allows(id) && (all_deployed || is_available(node))) return true;
    const char* const problem = node == nullptr ? "has left the cluster; "
                                : !allows(id)   ? "may not run it; "
                                                : "is down, paused or drained; activate it, or ";
    const std::string why = homes_.empty() ? "its volumes" : homes_.begin()->second;
    first_.refuse("", format("it needs node {} for {}, and that node {}{}", facts_.hostname(id),
                             why, problem, kChooseNode));
    return false;
  }

  void keep_on(Draft& member, const std::string& node, bool pinned) const {
    Value& spec = member.service.spec;
    member.node = node;
    const std::string pin = format("{}{}", kPinPrefix, node);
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
  }

  // Tells the managers the node of the slots whose records name none, or another one.
  void declare(const GroupMember& part, const std::string& node, bool pinned) const {
    Draft& member = *part.draft;
    if (node.empty() || !member.has_slots() || has_opted_out(member)) return;
    if (!data_nodes_in_file(member).empty() || (!is_named_ && !may_declare(member, node))) return;
    if (member.volumes.empty() && member.data_binds.empty() && part.spread_volumes.empty()) return;
    const uint32_t first = facts_.first_slot(member.service.name);
    const bool has_own_volumes = std::ranges::any_of(member.volumes, &LocalVolume::per_replica);
    // The search has looked for the own volumes of slot 1 only.
    const bool tells_first = (declares_ || member.deployed == nullptr) &&
                             (first == 1 || !has_own_volumes) &&
                             (!pinned || (!member.volumes.empty() && can_be_stable(member)));
    std::string label = tells_first ? format("{}={}", first, node) : "";
    // A replica with volumes of its own must go on waiting for them.
    const bool all_move = pinned && !has_own_volumes;
    for (const services::SlotHome& home : facts_.homes) {
      if (&home != facts_.home(member.service.name, home.slot()) || home.node_id() == node)
        continue;
      if (!part.spread_volumes.empty() || (home.slot() == first ? tells_first : !all_move))
        continue;
      if (home.slot() != first && !declares_) continue;
      // The managers would take slot 1 for the sole replica.
      if (home.slot() == 1 && first != 1 && member.replicas() <= 1) continue;
      label += format("{}{}={}", label.empty() ? "" : ",", home.slot(), node);
    }
    if (!label.empty()) put_entry(member.service.spec, "Labels", manager::kDataNodesLabel, label);
  }

  void check_binds(const GroupMember& part, const std::string& node, bool pinned) const {
    Draft& member = *part.draft;
    std::vector<std::string> nodes;
    for (const manager::Node& each : facts_.nodes) {
      const std::string id = each.id.str();
      const bool anywhere = node.empty() || (!pinned && member.replicas() > 1);
      if (anywhere ? allows(id) && is_available(&each) : id == node) nodes.push_back(id);
    }
    const bool same_nodes =
        member.deployed != nullptr && texts_at(member.deployed->spec(), kConstraintsPath) ==
                                          texts_at(member.service.spec, kConstraintsPath);
    for (const std::string& path : member.binds.empty() ? part.placed_binds : member.binds) {
      if (!same_nodes || !has_mount(member.deployed, literal(path)))
        check_bind_exists(member, path, nodes);
    }
  }

  const std::vector<GroupMember> parts_;
  std::vector<Draft*> members_;
  Draft& first_;
  const Facts& facts_;
  ProjectNodes& project_;
  bool refused_ = false;
  bool is_named_ = false;                     // The file names the node with the data.
  std::map<std::string, std::string> homes_;  // the nodes that the group needs, each with a reason
  bool declares_ = false;                     // The managers do not know where the data is.
};

// Removes the needs that do not tie all replicas to one node, or that the file's placement
// overrides.
GroupMember apply_own_placement(Draft& draft) {
  GroupMember member{&draft, {}, {}};
  Value& spec = draft.service.spec;
  const bool opted_out = has_opted_out(draft);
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
  if (leaves_volumes && !opted_out && draft.has_slots()) member.spread_volumes = draft.volumes;
  if (leaves_binds && !draft.is_global()) member.placed_binds = draft.binds;
  if (leaves_volumes) draft.volumes.clear();
  if (draft.has_own_placement()) {
    draft.binds.clear();
    draft.host_ties.clear();
  } else if (draft.needs_manager) {
    draft.append(kConstraintsPath, "node.role==manager");
    draft.service.decisions.emplace_back("runs on a manager, for the Docker socket");
  }
  return member;
}

}  // namespace

bool needs_survey(const Project& project, const Facts& facts) {
  for (const auto& [key, service] : members_at(project.model, "services")) {
    const Deployed* const deployed = facts.service(project.name_of("services", key));
    if (deployed == nullptr) return true;
    // A constraint may send the service to a copy of its data.
    if (!items_at(service, "deploy.placement.constraints").empty() &&
        !items_at(deployed->spec(), kMountsPath).empty()) {
      return true;
    }
    const services::SlotHome* const home = facts.home(project.name_of("services", key));
    if (home != nullptr && (home->released() || facts.node(home->node_id()) == nullptr))
      return true;
    for (const Value& item : items_at(service, "volumes")) {
      const std::string source = text_at(item, "source");
      const auto file = facts.host_files.find(source);
      if (source.empty() || (file != facts.host_files.end() && file->second.ok())) continue;
      const bool is_volume = text_at(item, "type") == "volume";
      if (!has_mount(deployed, is_volume ? project.name_of("volumes", source) : source))
        return true;
    }
  }
  return false;
}

void place_services(std::vector<Draft>& drafts) {
  if (drafts.empty()) return;
  std::vector<GroupMember> parts;
  std::vector<size_t> group_of(drafts.size());
  std::iota(group_of.begin(), group_of.end(), 0);
  std::map<std::string, size_t> first_user;
  for (size_t i = 0; i < drafts.size(); ++i) {
    parts.push_back(apply_own_placement(drafts[i]));
    std::vector<std::string> shared = drafts[i].binds;
    for (const LocalVolume& volume : drafts[i].volumes) shared.push_back(volume.name);
    for (const std::string& name : shared) {
      const size_t from = group_of[i];
      const size_t to = group_of[first_user.emplace(name, i).first->second];
      std::ranges::replace(group_of, from, to);
    }
  }
  std::map<size_t, std::vector<GroupMember>> members;
  for (size_t i = 0; i < drafts.size(); ++i) members[group_of[i]].push_back(std::move(parts[i]));
  const Facts& facts = drafts.front().facts;
  ProjectNodes project{{}, facts.reserved};
  // A service whose profile is off has data too. Spread replicas say nothing about the project.
  for (const services::SlotHome& home : facts.homes) {
    if (home.released() || home.storage().empty() || facts.home(home.service(), 2) != nullptr)
      continue;
    project.with_data[home.node_id()] = 1;
  }
  std::vector<Group> groups;
  groups.reserve(members.size());
  for (auto& [number, own] : members) groups.emplace_back(std::move(own), project).find_data();
  for (Group& group : groups) group.place();
}

}  // namespace shoal::cli::deploy
