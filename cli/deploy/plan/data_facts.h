// Reads from the facts where a project has run, and what the nodes have of its data. Pure.
//
// Storage is a local volume or a path of a host. Only the name of a path begins with a slash.
#pragma once

#include <string>
#include <vector>

#include "cli/deploy/plan/draft.h"
#include "model/data_ties.h"

namespace shoal::cli::deploy {

using manager::kPinPrefix;

bool is_available(const manager::Node* node);
bool is_in_project(const Project& project, const std::string& service);

// Returns the node that an earlier deployment has chosen for the service, or "".
std::string pinned_node(const Deployed* deployed);
// Returns that node, to which a move may have taken the data, or else that of the last task.
std::string last_node(const Deployed& deployed);
// Returns true for a mount of a spec that writes to a volume, or to data of its host.
bool is_data_mount(const Value& mount);
bool has_mount(const Deployed* deployed, const std::string& source);
bool has_storage(const services::SlotHome& home, const std::string& name);

// Returns the result of describe_storage() on the node, or null.
Value storage_report(const Facts& facts, const std::string& node, const std::string& storage);
// A node that does not answer gives kUnknown.
enum class Content { kUnknown, kMissing, kEmpty, kFiles };
Content content_of(const Facts& facts, const std::string& node, const std::string& storage);
// Returns the nodes on which the storage exists.
std::vector<std::string> holders_of(const Facts& facts, const std::string& storage);
// Returns true if a move has taken the data away from the node.
bool is_outdated_copy(const Facts& facts, const std::string& node, const std::string& storage);
// Returns true if the node `original` has a file that is newer than all those on the node `copy`.
bool is_older_copy(const Facts& facts, const std::string& storage, const std::string& copy,
                   const std::string& original);

struct ComposeContainer {
  std::string node;
  bool in_docker = false;
  const Value* summary = nullptr;

  bool has_run() const { return text_at(*summary, "State") != "created"; }
};
// Returns the containers that `compose up` has created for a replica. This node's come first.
std::vector<ComposeContainer> compose_containers(const Facts& facts, const std::string& key,
                                                 uint32_t number);

}  // namespace shoal::cli::deploy
