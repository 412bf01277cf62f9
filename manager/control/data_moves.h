// Decides which services and which storage `shoal service move` takes together, and builds the
// commands that stop them, tie them to the new node and start them. move_steps.h decides when.
// Pure.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "manager/control/commands.h"
#include "model/container_summary.h"

namespace shoal::manager::control {

// It is valid until the store changes.
struct MovePlan {
  const Node* from = nullptr;
  const Node* to = nullptr;
  std::vector<const Service*> services{};  // The named one is the first.
  std::vector<MovedStorage> storage{};
  std::vector<std::string> notes{};
};

// Returns the numbers of the service's slots, which can have gaps after a scale-down. A service
// that is scaled to 0 has slot 1.
std::set<uint32_t> present_slots(const Store& store, const Service& service);

// With `read_only_too`, a path that both only read counts.
bool share_storage(const ContainerSummary& one, const ContainerSummary& other, bool read_only_too);
// Returns a host-mode port of the service that another service has on the node, in words, or "".
std::string host_port_conflict(const Store& store, const Service& service, const Node& node);

// Refuses a move after which a service could not run.
Result<MovePlan> plan_move(const Store& store, std::string_view service, std::string_view node,
                           const SummarizeContainer& summarize);

// Returns a move without an ID.
DataMove new_move(const MovePlan& plan);
// Returns "db, backup".
std::string moved_names(const DataMove& move);
// Fails if the services or their mounts are no longer those of the move.
Status check_same_plan(const DataMove& move, const MovePlan& plan);
// Returns true if the data of a service is no longer recorded on DataMove::holder().
bool has_left_holder(const Store& store, const DataMove& move, const SummarizeContainer& summarize);

// These three store the move too. The first two need all of its services, and set its stage.
RelocateServices stop_services(const Store& store, DataMove move);
Result<RelocateServices> switch_services(const Store& store, DataMove move,
                                         const SummarizeContainer& summarize, Draw draw);
RelocateServices start_services(const Store& store, DataMove move);
// Starts the services that have the label kMovingLabel.
RelocateServices resume_services(const MovePlan& plan);

}  // namespace shoal::manager::control
