#include "cli/deploy/report.h"

#include <sys/ioctl.h>

#include <iostream>

#include "api/view/service_view.h"
#include "base/runtime/standard_streams.h"
#include "base/types/format.h"
#include "cli/client/filters.h"
#include "cli/client/services/task_exits.h"
#include "cli/client/terminal/painter.h"

namespace shoal::cli::deploy {
namespace {

void report_task(const control::ListedTask& task, const TaskLog& log) {
  const services::TaskStatus& status = task.task().status();
  const std::string reason =
      status.message().empty() ? "its state is " + state_name(status.state()) : status.message();
  std::cerr << "  Task" << (task.node().empty() ? "" : " on " + task.node()) << ": " << reason
            << "\n";
  if (log.lines.empty() && !log.problem.empty())
    std::cerr << "  Its log is not available: " << log.problem << "\n";
  for (const std::string& line : log.lines) std::cerr << "  | " << line << "\n";
}

}  // namespace

void print_text(const std::string& text) {
  std::fputs(escape_text(text).c_str(), stdout);
  (void)flush_standard_output();
}

std::vector<std::string> fitted_to_terminal(std::vector<std::string> lines) {
  winsize size{};
  if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_col == 0) return lines;
  for (std::string& line : lines) line = escape_line(line).substr(0, size.ws_col - 1U);
  return lines;
}

Status confirm_plan(const std::string& action, const Plan& plan) {
  const std::string policy =
      format("This {}{} a network policy.", action, plan.returns ? " weakens" : " removes");
  if (!plan.lost_policies.empty() && !confirmed(policy.c_str())) {
    return conflict("the network policy stays, and nothing was changed");
  }
  std::set<std::string> asked;
  for (const DataRisk& risk : plan.risks) {
    const std::string warning = format("This {} {}.", action, risk.consequence);
    if (asked.insert(warning).second && !confirmed(warning.c_str())) {
      return conflict("nothing was changed");
    }
  }
  return ok_status();
}

Result<Outcome> roll_out_and_show(const Plan& plan, const Facts& facts, Cluster& cluster,
                                  uint32_t wait_seconds) {
  Painter painter;
  const auto show = [&, first = true](const std::vector<std::string>& lines) mutable {
    if (!lines.empty() && std::exchange(first, false)) print_text("\n");
    painter.paint(fitted_to_terminal(lines));
  };
  Outcome outcome =
      SHOAL_TRY(roll_out(plan, facts, cluster, std::chrono::seconds(wait_seconds), show));
  for (const std::string& warning : outcome.warnings) print_text("Warning: " + warning + "\n");
  return outcome;
}

Status await_former_tasks(Client& client, const Plan& plan, const Outcome& outcome) {
  std::set<std::string> changed;
  for (const auto& [key, seen] : outcome.deployed) changed.insert(seen.state.service().id());
  for (const Orphan& orphan : plan.orphans) {
    if (plan.prunes && orphan.noun == "service") changed.insert(orphan.id);
  }
  return await_task_exits(client, changed);
}

Error report_failures(const std::string& action, const Plan& plan, const Outcome& outcome,
                      const std::string& releases) {
  std::vector<std::string> failed;
  for (const Service& service : plan.stack.services) {
    const auto found = outcome.failures.find(service.key);
    if (found == outcome.failures.end()) continue;
    failed.push_back(service.key);
    std::cerr << "\n" << service.key << " " << found->second.text << ".\n";
    const auto log = outcome.logs.find(service.key);
    if (found->second.task)
      report_task(*found->second.task, log == outcome.logs.end() ? TaskLog() : log->second);
  }
  std::cerr << "\n" << releases;
  const std::string rest =
      outcome.held_back.empty() ? "" : ", so it did not get to " + shortened(outcome.held_back);
  return conflict(
      format("the {} of {} failed at {}{}", action, plan.stack.name, shortened(failed), rest));
}

}  // namespace shoal::cli::deploy
