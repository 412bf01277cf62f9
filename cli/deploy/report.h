// What a deployment and a rollback ask and print. `action` is one of these two words.
#pragma once

#include <string>
#include <vector>

#include "cli/deploy/rollout.h"

namespace shoal::cli::deploy {

// Escapes control characters, and writes to standard output immediately.
void print_text(const std::string& text);
// A line that wraps on a terminal could not be drawn again.
std::vector<std::string> fitted_to_terminal(std::vector<std::string> lines);

// Asks about the plan's lost policies and its risks.
Status confirm_plan(const std::string& action, const Plan& plan);

// Prints the progress and the warnings. Zero seconds stand for the services' own timeouts.
Result<Outcome> roll_out_and_show(const Plan& plan, const Facts& facts, Cluster& cluster,
                                  uint32_t wait_seconds);

// Waits until the tasks that a successful rollout has removed or replaced have exited.
Status await_former_tasks(Client& client, const Plan& plan, const Outcome& outcome);

// Prints the failures and then `releases`. Returns the command's error.
Error report_failures(const std::string& action, const Plan& plan, const Outcome& outcome,
                      const std::string& releases);

}  // namespace shoal::cli::deploy
