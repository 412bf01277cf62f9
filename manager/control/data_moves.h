// The managers' part of `shoal service move`: which services and which storage move together, and
// the commands that stop them, tie them to the new node and start them. Pure.
//
// The data is on the old node until switch_services() is applied, and on the new one afterwards.
// That one command is the move, so a client can be killed at any point.
#pragma once

#include <string>
#include <vector>

#include "manager/control/commands.h"
#include "model/container_summary.h"

namespace shoal::manager::control {

// It is valid until the store changes.
struct MovePlan {
  const Node* from = nullptr;
  const Node* to = nullptr;
  std::vector<const Service*> services{};  // by name
  std::vector<MovedStorage> storage{};
  std::vector<std::string> notes{};
};

// With `read_only_too`, a path that both only read counts.
bool share_storage(const ContainerSummary& one, const ContainerSummary& other, bool read_only_too);
// Returns a host-mode port of the service that another service has on the node, in words, or "".
std::string host_port_conflict(const Store& store, const Service& service, const Node& node);

// Returns the services that move with this one, and their present node in both `from` and `to`.
Result<MovePlan> find_companions(const Store& store, std::string_view service,
                                 const SummarizeContainer& summarize);
// Refuses a move after which a service could not run.
Result<MovePlan> plan_move(const Store& store, std::string_view service, std::string_view node,
                           const SummarizeContainer& summarize);

// Returns whether start_services() will start the service, once stop_services() has been applied.
bool starts_after_move(const Service& service);

Result<Command> stop_services(const Store& store, const MovePlan& plan, Draw draw);
Result<Command> switch_services(const Store& store, const MovePlan& plan,
                                const SummarizeContainer& summarize, Draw draw);
Result<Command> start_services(const Store& store, const MovePlan& plan, Draw draw);

}  // namespace shoal::manager::control
