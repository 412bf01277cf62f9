// Finds the containers, endpoints and tasks that a name or an address refers to.
#pragma once

#include <string>
#include <vector>

#include "diagnose/why/arguments.h"
#include "diagnose/why/directory.h"

namespace shoal::diagnose::why {

struct Located {
  std::string node_id;
  agent::Workload workload;
  // If the node did not answer, this says why, and `workload` holds only what the managers know.
  std::string unexamined;
  bool by_prefix = false;    // Only the beginning of its ID matched.
  bool node_silent = false;  // see Directory::means_silence()

  bool runs() const { return !workload.handle().empty() && workload.state() != "paused"; }
};

bool has_address(const common::Endpoint& endpoint, const std::string& address);
// Returns a phrase such as "container web".
std::string label_of(const agent::Workload& workload);
bool is_started(const control::ListedTask& task);
// Returns a name such as "web.1".
std::string short_name_of(const control::ListedTask& task);

// Exact names hide ID prefixes. An exact name on the node `near` hides those on other nodes.
// Services are not searched. Only an unknown @NODE is an error.
Result<std::vector<Located>> find_workloads(const Directory& directory, const Reference& reference,
                                            const std::string& near);
// Asks all nodes concurrently. The result has the order of `tasks`.
std::vector<Located> locate_tasks(const Directory& directory,
                                  const std::vector<control::ListedTask>& tasks);
// Returns what the managers know about the workload of an endpoint.
Located from_endpoint(const Directory& directory, const common::Endpoint& endpoint);

// Returns the error that lists each choice as an argument that selects it.
Error ambiguity(const Directory& directory, const std::string& name,
                const std::vector<Located>& workloads, std::vector<std::string> other_choices);
// Returns the known names that `name` may be a mistake for.
std::vector<std::string> near_names(const Directory& directory, const std::string& name);
bool is_near(std::string_view tried, std::string_view known);

}  // namespace shoal::diagnose::why
