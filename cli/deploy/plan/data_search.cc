#include "cli/deploy/plan/data_search.h"

#include <algorithm>

#include "base/codec/shell_word.h"
#include "base/types/format.h"
#include "cli/deploy/plan/docker_sources.h"
#include "model/settings/service_labels.h"

namespace shoal::cli::deploy {
namespace {

std::string hostnames_of(const Facts& facts, std::vector<std::string> nodes) {
  for (std::string& node : nodes) node = facts.hostname(node);
  std::ranges::sort(nodes);
  return shortened(nodes);
}

bool is_project_path(const Facts& facts, const std::string& path) {
  return !facts.directory.empty() && is_below(path, facts.directory);
}

class DataSearch {
 public:
  DataSearch(Draft& draft, LocalVolume storage, const AllowsNode& allows)
      : draft_(draft),
        facts_(draft.facts),
        storage_(std::move(storage)),
        allows_(allows),
        is_path_(storage_.name.starts_with('/')),
        what_(is_path_ ? storage_.name : "volume " + storage_.name) {}

  DataLocation run() {
    const Use use = last_use();
    if (use.node.empty()) return {is_path_ ? find_path() : find_volume()};
    if (allows_(use.node) && (!use.released || is_available(facts_.node(use.node)))) {
      return {use.node, true};
    }
    if (use.released || has_nothing(use.node)) return {};
    return {facts_.node(use.node) == nullptr ? refuse_lost(use.node) : refuse_excluded({use.node})};
  }

 private:
  struct Use {
    std::string node;
    bool released = false;
  };

  Content content(const std::string& node) const { return content_of(facts_, node, storage_.name); }

  std::string refuse(const std::string& why) {
    draft_.refuse("volumes", format("{} {}", what_, why));
    return "";
  }

  // Services that the file places on different nodes may each have data at the same path.
  bool is_shared_with(const std::string& service, const std::string& node) const {
    if (!is_path_ || !draft_.has_own_placement() || service == draft_.service.name) return true;
    if (!is_in_project(draft_.project, service)) return true;
    return allows_(node) && facts_.home(draft_.service.name) == nullptr;
  }

  Use last_use() const {
    if (!storage_.adopted_on.empty()) return {storage_.adopted_on};
    const bool mounted = has_mount(draft_.deployed, storage_.source);
    const services::SlotHome* newest = nullptr;
    for (const services::SlotHome& home : facts_.homes) {
      if (!has_storage(home, storage_.name) || !facts_.is_of_first_slot(home)) continue;
      if (mounted && home.service() == draft_.service.name)
        return {home.node_id(), home.released()};
      if (!is_shared_with(home.service(), home.node_id())) continue;
      if (newest == nullptr || home.since() > newest->since()) newest = &home;
    }
    if (newest != nullptr && newest->released()) return {newest->node_id(), true};
    // Another project may have used the volume since.
    const auto recorded = facts_.recorded_nodes.find(storage_.name);
    if (recorded != facts_.recorded_nodes.end()) return {recorded->second};
    const std::string own = mounted ? last_node(*draft_.deployed) : "";
    const bool writes = draft_.data_binds.contains(storage_.name);
    if (facts_.node(own) != nullptr || (writes && !own.empty())) return {own};
    if (newest != nullptr) return {newest->node_id()};
    for (const auto& [name, deployed] : facts_.services) {
      if (deployed.stack() != draft_.stack.name || !has_mount(&deployed, storage_.source)) continue;
      if (is_path_ && !at(deployed.spec(), "Mode.Global").is_null()) continue;
      const std::string node = last_node(deployed);
      if (facts_.node(node) != nullptr && is_shared_with(name, node)) return {node};
    }
    // A record of 0.4.0 has no hostname, and lists no binds.
    const services::SlotHome* const home = facts_.home(draft_.service.name);
    if (home == nullptr || !home->task_hostname().empty() || !writes) return {};
    return content(home->node_id()) == Content::kMissing ? Use()
                                                         : Use{home->node_id(), home->released()};
  }

  bool is_written_on(const std::string& node) const {
    for (const auto& [name, deployed] : facts_.services) {
      const Value* const mount =
          find_item(items_at(deployed.spec(), kMountsPath), "Source", storage_.source);
      if (mount == nullptr || flag_at(*mount, "ReadOnly") || !is_shared_with(name, node)) continue;
      for (const control::ListedTask& each : deployed.seen.tasks) {
        const auto state = static_cast<manager::TaskState>(each.task().status().state());
        const bool runs =
            state == manager::TaskState::kStarting || state == manager::TaskState::kRunning;
        if (runs && each.task().node_id() == node) return true;
      }
    }
    return false;
  }

  bool is_ready(const std::string& id) const {
    const manager::Node* const node = facts_.node(id);
    return node != nullptr && node->status.state == manager::NodeState::kReady;
  }

  // A missing path on another node may be in a directory that was renamed.
  bool has_nothing(const std::string& node) const {
    const bool gone = content(node) == Content::kMissing && (!is_path_ || node == facts_.self);
    if (!gone && content(node) != Content::kEmpty) return false;
    return !is_written_on(node) && allowed(holders_with_files()).empty();
  }

  std::vector<std::string> allowed(std::vector<std::string> nodes) const {
    std::erase_if(nodes, std::not_fn(allows_));
    return nodes;
  }

  // Any `compose run` leaves an empty volume or directory. A silent node counts by its last report.
  std::vector<std::string> holders_with_files() const {
    std::vector<std::string> nodes = holders_of(facts_, storage_.name);
    const auto reported = facts_.live_copies.find(storage_.name);
    for (const manager::Node& node : facts_.nodes) {
      const std::string id = node.id.str();
      if (reported == facts_.live_copies.end() || !reported->second.contains(id)) continue;
      if (content(id) == Content::kUnknown && !std::ranges::contains(nodes, id))
        nodes.push_back(id);
    }
    std::erase_if(nodes, [&](const std::string& node) { return content(node) == Content::kEmpty; });
    return nodes;
  }

  std::vector<std::string> live(std::vector<std::string> nodes) const {
    std::erase_if(nodes, [&](const std::string& node) {
      return is_outdated_copy(facts_, node, storage_.name);
    });
    return nodes;
  }

  // Only the operator knows whether the files on another node are good enough.
  std::string naming_advice() const {
    const std::vector<std::string> nodes = allowed(holders_with_files());
    const bool is_one = nodes.size() == 1;
    return format("to start from {}, deploy once with the label {}=1={}",
                  is_one ? format("the files on {}, which may be older", facts_.hostname(nodes[0]))
                         : std::string("whatever another node has, even nothing"),
                  manager::kDataNodesLabel, is_one ? nodes[0] : std::string("NODE_ID"));
  }

  // Returns the advice to move the service with its data from `origin`, or "" if that cannot work.
  std::string move_advice(const std::string& origin) const {
    if (draft_.deployed == nullptr || !has_mount(draft_.deployed, storage_.source) ||
        last_use().node != origin || !is_ready(origin)) {
      return "";
    }
    for (const manager::Node& node : facts_.nodes) {
      if (!is_available(&node) || !allows_(node.id.str())) continue;
      const std::string& host = node.description.hostname;
      const auto is_namesake = [&](const manager::Node& each) {
        return each.description.hostname == host;
      };
      const bool is_unique = std::ranges::count_if(facts_.nodes, is_namesake) == 1;
      return format("run `shoal service move {} {}`", draft_.service.name,
                    is_unique ? as_shell_word(host) : node.id.str());
    }
    return "";
  }

  std::string refuse_excluded(const std::vector<std::string>& holders) {
    const std::string move = move_advice(holders.front());
    return refuse(format("is on {}, where {} may not run; {}{}change the constraints; {}",
                         hostnames_of(facts_, holders), draft_.service.key, move,
                         move.empty() ? "" : ", or ", naming_advice()));
  }

  std::string refuse_lost(const std::string& origin) {
    const auto home = std::ranges::find_if(
        facts_.homes, [&](const services::SlotHome& each) { return each.node_id() == origin; });
    return refuse(
        format("was on {}, which has left the cluster; join that host again, or restore "
               "the data on a node; {}",
               home == facts_.homes.end() ? origin : home->node_hostname(), naming_advice()));
  }

  std::string only_one(const std::vector<std::string>& nodes) {
    if (nodes.size() == 1) return nodes.front();
    return refuse(format("exists on {}; to choose the node with the right data, {}",
                         hostnames_of(facts_, nodes), kChooseNode));
  }

  // No record ties the service to `origin` yet, so a current copy of the directory will do.
  std::string find_copy(const std::string& origin) {
    std::vector<std::string> nodes = allowed(live(holders_with_files()));
    std::erase_if(nodes, [&](const std::string& node) {
      return is_older_copy(facts_, storage_.name, node, origin);
    });
    if (nodes.empty()) return refuse_excluded({origin});
    // Several nodes have the same current directory if it is on a network file system.
    const auto usable = std::ranges::find_if(
        nodes, [&](const std::string& node) { return is_available(facts_.node(node)); });
    return usable != nodes.end() ? *usable : only_one(nodes);
  }

  std::string find_path() {
    if (!draft_.data_binds.contains(storage_.name)) return "";
    for (const ComposeContainer& container : compose_containers(facts_, draft_.service.key, 1)) {
      if (!container.has_run() || content(container.node) != Content::kFiles ||
          find_item(items_at(*container.summary, "Mounts"), "Source", storage_.name) == nullptr) {
        continue;
      }
      return allows_(container.node) ? container.node : find_copy(container.node);
    }
    if (!is_project_path(facts_, storage_.name) || content(facts_.self) != Content::kFiles)
      return "";
    if (allows_(facts_.self)) return facts_.self;
    const auto has_answered = [&](const manager::Node& node) {
      return allows_(node.id.str()) && content(node.id.str()) != Content::kUnknown;
    };
    if (std::ranges::any_of(facts_.nodes, has_answered)) return find_copy(facts_.self);
    draft_.warn("none of its nodes could be searched for " + what_ + ", which may start empty");
    return "";
  }

  std::string find_volume() {
    const std::vector<std::string> with_files = holders_with_files();
    std::vector<std::string> found = live(with_files);
    if (!found.empty())
      return allowed(found).empty() ? refuse_excluded(found) : only_one(allowed(found));
    if (!with_files.empty()) {
      return refuse(format("on {} is outdated, and no node has the copy that was moved; {}",
                           hostnames_of(facts_, with_files), naming_advice()));
    }
    if (facts_.surveys.empty()) return "";
    found = holders_of(facts_, storage_.name);
    if (found.empty()) return find_in_docker();
    if (allowed(found).empty()) return storage_.external ? refuse_excluded(found) : "";
    found = allowed(found);
    return std::ranges::count(found, facts_.self) != 0 ? facts_.self : found.front();
  }

  std::string find_in_docker() {
    if (draft_.service.is_job() && storage_.per_replica) return "";
    const auto sources = docker_sources(facts_, draft_.stack.name, storage_.name);
    if (sources.empty()) return note_missing();
    std::vector<std::string> holders(sources.size());
    std::ranges::transform(sources, holders.begin(), &DockerVolume::node);
    const std::vector<std::string> nodes = allowed(holders);
    if (nodes.empty()) return refuse_excluded(holders);
    std::string node = std::ranges::count(nodes, facts_.self) != 0 ? facts_.self : only_one(nodes);
    std::vector<DockerVolume>& copies = draft_.stack.docker_volumes;
    if (!node.empty() && std::ranges::count(copies, storage_.name, &DockerVolume::name) == 0) {
      copies.push_back(*std::ranges::find(sources, node, &DockerVolume::node));
    }
    return node;
  }

  std::string note_missing() {
    std::vector<std::string> silent;
    for (const auto& [node, survey] : facts_.surveys) {
      if (survey.is_null()) silent.push_back(node);
    }
    if (storage_.external) {
      draft_.refuse("volumes",
                    format("no node has the external {}; create it with `shoal volume create {}`",
                           what_, storage_.name));
    } else if (!silent.empty() && draft_.deployed == nullptr) {
      draft_.warn(format("{} starts empty; these nodes could not be searched for it: {}", what_,
                         hostnames_of(facts_, silent)));
    }
    return "";
  }

  Draft& draft_;
  const Facts& facts_;
  const LocalVolume storage_;
  const AllowsNode& allows_;
  const bool is_path_;
  const std::string what_;
};

// The same ./data has another path in another copy of the project's directory. Returns the words
// for the place where the project has last used it, or "".
std::string earlier_place(const Draft& draft, const std::string& path) {
  const Facts& facts = draft.facts;
  const std::string relative =
      is_project_path(facts, path) ? path.substr(facts.directory.size()) : path;
  for (const services::SlotHome& home : facts.homes) {
    const bool other =
        home.service() != draft.service.name && is_in_project(draft.project, home.service());
    if (other || home.released() || relative.empty()) continue;
    for (const auto& storage : home.storage()) {
      const std::string& old = storage.second;
      const bool here = home.node_id() == facts.self;
      const bool moved =
          relative != path && old.ends_with(relative) && !(here && is_project_path(facts, old));
      const Content content = content_of(facts, home.node_id(), old);
      if ((old != path && !moved) || content == Content::kEmpty) continue;
      if (content != Content::kMissing || !here) return old + " on " + home.node_hostname();
    }
  }
  return "";
}

}  // namespace

DataLocation locate_volume(Draft& draft, const LocalVolume& volume, const AllowsNode& allows) {
  return DataSearch(draft, volume, allows).run();
}

DataLocation locate_bind(Draft& draft, const std::string& path, const AllowsNode& allows) {
  return DataSearch(draft, {path, literal(path), path}, allows).run();
}

void check_bind_exists(Draft& draft, const std::string& path, std::vector<std::string> nodes) {
  const Facts& facts = draft.facts;
  const Value* const mount =
      find_item(items_at(draft.service.spec, kMountsPath), "Source", literal(path));
  const services::SlotHome* const home = facts.home(draft.service.name);
  if (mount == nullptr || !flag_at(*mount, "BindOptions.CreateMountpoint")) return;
  std::erase_if(
      nodes, [&](const auto& node) { return content_of(facts, node, path) != Content::kMissing; });
  if (nodes.empty() || (home != nullptr && home->released())) return;
  std::string place = earlier_place(draft, path);
  for (const std::string& node : holders_of(facts, path)) {
    // Outside the project's directory, another node's files may belong to anything.
    const bool related = node == facts.self || is_project_path(facts, path);
    if (place.empty() && related && content_of(facts, node, path) == Content::kFiles) {
      place = format("{} on {}", path, facts.hostname(node));
    }
  }
  if (place.empty()) return;
  draft.refuse("volumes",
               format("{} is missing on {}, and its files were last in {}{}, or copy the files; to "
                      "start without them, create the directory",
                      path, hostnames_of(facts, nodes), place,
                      draft.has_own_placement() ? "; change the constraints"
                                                : "; deploy from the node that has the data"));
}

}  // namespace shoal::cli::deploy
