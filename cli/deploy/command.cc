#include "cli/deploy/command.h"

#include <iostream>

#include "base/types/format.h"
#include "cli/client/remote/ssh_tunnel.h"
#include "cli/client/system/docker_client.h"
#include "cli/client/terminal/painter.h"
#include "cli/deploy/images.h"
#include "cli/deploy/plan/addresses.h"
#include "cli/deploy/plan/data_facts.h"
#include "cli/deploy/release_log.h"
#include "cli/deploy/remote_binds.h"
#include "cli/deploy/report.h"
#include "cli/deploy/survey.h"
#include "cli/deploy/takeover.h"

namespace shoal::cli::deploy {
namespace {

class Deployment {
 public:
  Deployment(Client& client, const DeployCommand& command, Compose compose, Project project)
      : client_(client),
        command_(command),
        compose_(std::move(compose)),
        project_(std::move(project)),
        fleet_(migrate::live_fleet(client)),
        cluster_(live_cluster(client, fleet_->shoal())) {}

  Status run(const std::string& self) {
    facts_.self = self;
    facts_.remote = is_remote();
    SHOAL_TRY(read_inputs(compose_, project_, facts_));
    if (facts_.remote) forget_system_files(project_, facts_);
    SHOAL_TRY(read_cluster());
    SHOAL_TRY(inspect_images(client_, project_, facts_));
    // The first plan finds the refusals before a build or a pull takes its time.
    Plan plan = SHOAL_TRY(checked_plan());
    if (command_.dry_run) {
      print_text(plan_text(plan, true));
      return ok_status();
    }
    SHOAL_TRY(prepare_images());
    plan = SHOAL_TRY(checked_plan());
    print_text(plan_text(plan, false));
    if (!command_.yes) SHOAL_TRY(confirm_plan("deployment", plan));
    for (const DockerRestarts& each : plan.docker_restarts) {
      SHOAL_TRY(takeover_.keep_stopped(project_.name, each));
    }
    for (const VolumeCopy& copy : plan.copies) {
      print_text(format("Copying volume {}\n", copy.volume.name));
      SHOAL_TRY(takeover_.copy(copy));
    }
    ReleaseLog releases(client_, project_.name);
    const std::string unrecorded = SHOAL_TRY(releases.begin_deployment(plan, facts_));
    if (!unrecorded.empty()) print_text("Warning: " + unrecorded + "\n");
    const Result<Outcome> outcome =
        roll_out_and_show(plan, facts_, *cluster_, command_.wait_seconds);
    const bool succeeded = outcome && outcome->failures.empty();
    if (const Status ended = releases.end_deployment(succeeded); !ended) {
      print_text("Warning: cannot record the release's outcome: " + ended.error().message + "\n");
    }
    if (!outcome) return outcome.error();
    if (!succeeded) {
      return report_failures("deployment", plan, *outcome, releases.describe_after_failure());
    }
    SHOAL_TRY(await_former_tasks(client_, plan, *outcome));
    report_success(plan, *outcome);
    return ok_status();
  }

 private:
  Status read_cluster() {
    SHOAL_TRY(read_objects(*cluster_, project_, facts_));
    return read_nodes(client_, *fleet_, project_, facts_);
  }

  // Returns the services of the stack that a profile has switched off.
  Result<std::set<std::string>> disabled_services() const {
    std::set<std::string> names;
    const auto is_absent = [&](const auto& service) {
      return service.second.stack() == project_.name && !is_in_project(project_, service.first);
    };
    if (std::ranges::none_of(facts_.services, is_absent)) return names;
    const std::set<std::string> keys = SHOAL_TRY(compose_.all_services());
    for (const std::string& key : keys) names.insert(project_.name_of("services", key));
    return names;
  }

  Result<Plan> checked_plan() {
    Stack stack = translate(project_, facts_);
    std::vector<DataRisk> of_binds;
    if (facts_.remote) of_binds = check_remote_binds(*fleet_, facts_, stack);
    SHOAL_TRY(compare_files(client_, stack, facts_));
    const std::set<std::string> disabled = SHOAL_TRY(disabled_services());
    const ProjectDirectory directory = identify_directory(compose_.directory());
    label_with_directory(stack, facts_, directory);
    Plan plan = make_plan(std::move(stack), facts_, disabled, command_.prune);
    takeover_.examine(plan, directory);
    plan.risks.insert(plan.risks.end(), of_binds.begin(), of_binds.end());
    const bool cannot_ask = !command_.yes && !command_.dry_run && isatty(STDIN_FILENO) == 0;
    // A risk often explains another refusal, such as a port that the first server has.
    if (cannot_ask || !plan.stack.refusals.empty()) {
      for (const DataRisk& risk : plan.risks) {
        plan.stack.refusals.insert(format("{}; {}; with --yes, the deployment {}", risk.cause,
                                          risk.remedy, risk.consequence));
      }
    }
    if (cannot_ask) {
      for (const std::string& loss : plan.lost_policies) {
        plan.stack.refusals.insert(loss + "; add the label to the file, or confirm with --yes");
      }
    }
    if (plan.stack.refusals.empty()) return plan;
    std::cerr << "Cannot deploy " << project_.name << ":\n";
    for (const std::string& refusal : plan.stack.refusals) std::cerr << "  " << refusal << "\n";
    return invalid_argument("nothing was changed");
  }

  Status prepare_images() {
    std::vector<std::string> built;
    for (const auto& [key, service] : members_at(project_.model, "services")) {
      if (!at(service, "build").is_null()) built.push_back(key);
    }
    bool took_time = !built.empty();
    if (!built.empty()) {
      print_text("Building " + listed(built) + "\n");
      Painter painter;
      SHOAL_TRY(compose_.build(project_, built, [&painter](const std::string& line) {
        if (isatty(STDOUT_FILENO) == 0) return;
        painter.paint(line.empty() ? std::vector<std::string>()
                                   : fitted_to_terminal({"  " + line}));
      }));
      if (project_.has_buildkit) report_built_images(client_, project_, built);
    }
    SHOAL_TRY(pull_images(client_, project_, facts_, [&](const std::string& image) {
      print_text("Pulling " + image + "\n");
      took_time = true;
    }));
    return took_time ? read_cluster() : ok_status();
  }

  void report_success(const Plan& plan, const Outcome& outcome) const {
    std::vector<std::pair<std::string, std::string>> rows;
    size_t width = 0;
    for (const Service& service : plan.stack.services) {
      const Observation& seen = outcome.deployed.at(service.key);
      for (const std::string& address :
           addresses_of(project_, service, seen, facts_, outcome.nodes)) {
        rows.emplace_back(service.key, address);
        width = std::max(width, service.key.size());
      }
    }
    print_text("\nDeployed " + project_.name +
               (rows.empty() ? ". It publishes no port.\n" : ":\n"));
    for (auto& [key, address] : rows) {
      key.resize(width, ' ');
      print_text(format("  {}  {}\n", key, address));
    }
  }

  Client& client_;
  const DeployCommand& command_;
  const Compose compose_;
  const Project project_;
  const std::unique_ptr<migrate::Fleet> fleet_;
  const std::unique_ptr<Cluster> cluster_;
  Facts facts_;
  Takeover takeover_{*fleet_, facts_};
};

}  // namespace

Status execute(Client& client, const DeployCommand& command) {
  const std::string self = SHOAL_TRY(require_manager(client));
  SHOAL_TRY(direct_docker_client(client.socket()));
  Compose compose = SHOAL_TRY(Compose::find(command));
  Project project = SHOAL_TRY(compose.read());
  return Deployment(client, command, std::move(compose), std::move(project)).run(self);
}

}  // namespace shoal::cli::deploy
