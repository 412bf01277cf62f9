// Workload: the random operations of users, and the failures of nodes and tasks. Users' commands
// come from manager/control, as they do in the API.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "manager/control/commands.h"
#include "model/container_summary.h"
#include "tests/sim/orchestrator/timeline.h"

namespace shoal::manager::service_sim {

// In this simulation, a container spec is the name of a local volume.
ContainerSummary summarize(const TaskSpec& task);

class Workload {
 public:
  Workload(const Timeline& timeline, Rng& rng) : timeline_(timeline), rng_(rng) {}

  // Returns the operations that form a cluster of three or four ready nodes.
  std::vector<Operation> form_cluster();
  // Each of the following functions logs what it does. It returns nothing if the request was
  // refused or did not apply.
  std::optional<Command> random_operation();
  std::optional<Command> set_availability(const Node& node, Availability availability);
  std::optional<Command> set_state(const Node& node, NodeState state);
  std::optional<Command> rebalance();
  std::optional<Command> remove(const ServiceRecord& service);

 private:
  bool chance(uint64_t percent) { return rng_.below(100) < percent; }
  template <typename T>
  T pick(std::initializer_list<T> values) {
    return values.begin()[rng_.below(values.size())];
  }
  control::Draw draw() { return {timeline_.now(), rng_}; }
  control::Request request();
  std::optional<Command> submit(Result<Command> command, const std::string& service,
                                const std::string& text);

  std::string random_image(uint64_t percent_broken);
  UpdateConfig random_config();
  Restart random_restart();
  void change_placement(ServiceSpec& spec);
  void change_needs(ServiceSpec& spec);
  void add_data(ServiceSpec& spec);

  std::optional<Command> create();
  std::optional<Command> update(const ServiceRecord& service);
  std::optional<Command> roll_back(const ServiceRecord& service);
  std::optional<Command> change_node();
  std::optional<Command> crash_task();

  const Timeline& timeline_;
  Rng& rng_;
  size_t created_ = 0;
};

}  // namespace shoal::manager::service_sim
