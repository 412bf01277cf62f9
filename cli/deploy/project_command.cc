#include "cli/deploy/project_command.h"

#include <unistd.h>

#include <iostream>

#include "base/types/format.h"
#include "cli/client/system/docker_client.h"
#include "cli/compose/project_files.h"
#include "cli/deploy/plan/release_document.h"
#include "cli/deploy/plan/release_report.h"
#include "cli/deploy/plan/rollback_plan.h"
#include "cli/deploy/release_log.h"
#include "cli/deploy/report.h"
#include "cli/deploy/survey.h"
#include "cli/render/render.h"
#include "model/wire/service_wire.h"

namespace shoal::cli::deploy {
namespace {

using manager::ProjectHistory;
using manager::Release;

bool has_compose_file() {
  for (const char* name :
       {"compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"}) {
    if (access(name, F_OK) == 0) return true;
  }
  return getenv("COMPOSE_FILE") != nullptr;
}

// Without -p, the project is the one that Compose would choose here. Outside of any project, it is
// the cluster's only one.
Result<std::string> choose_project(Client& client, std::string name) {
  std::set<std::string> deployed;
  const auto list = SHOAL_TRY(client.call(kListServices, control::ListServicesRequest()));
  for (const control::ServiceState& state : list.services()) {
    deployed.insert(compose::deployed_project(state.service().spec()));
  }
  deployed.erase("");
  if (name.empty()) {
    SHOAL_TRY(direct_docker_client(client.socket()));
    const Result<Project> files = compose::read_files({});
    name = files ? files->name : compose::name_without_files({});
    const bool is_guess = !files && getenv("COMPOSE_PROJECT_NAME") == nullptr;
    // Files that cannot be read may give the project another name than that of its directory.
    if (is_guess && has_compose_file()) {
      return invalid_argument(format(
          "cannot read the project's files ({}): name the project with -p", files.error().message));
    }
    if (is_guess && deployed.size() == 1) return *deployed.begin();
  }
  // An interrupted deployment may have removed the only service.
  if (deployed.contains(name)) return name;
  const ProjectHistory history = SHOAL_TRY(read_history(client, name));
  if (!history.releases.empty()) return name;
  return not_found(
      format("project \"{}\" is not deployed{}", name,
             deployed.empty()
                 ? ""
                 : ": choose from " + shortened({deployed.begin(), deployed.end()}) + " with -p"));
}

class ProjectReleases {
 public:
  ProjectReleases(Client& client, const ProjectCommand& command, std::string name)
      : client_(client), command_(command), project_{.name = std::move(name)} {}

  Status read() {
    SHOAL_TRY(read_objects(*cluster_, project_, facts_));
    running_ = running_code(facts_, project_.name);
    return read_releases(0);
  }

  Status print_history(const Output& output, std::string& out) const {
    const Value::Array rows = history_rows(history_, running_);
    if (output.json) {
      out += Value(rows).json(4) + "\n";
      return ok_status();
    }
    const std::vector<Column> columns = {{"RELEASE", "{{.Release}}"},
                                         {"DEPLOYED", "{{.Deployed}}"},
                                         {"OUTCOME", "{{.Outcome}}"},
                                         {"LIVE", "{{.Live}}"},
                                         {"CHANGED", "{{.Changed}}"}};
    out += SHOAL_TRY(render_list(output.format, columns, rows));
    const std::string mix = describe_mix(history_, running_);
    if (output.format.empty() && !mix.empty()) out += "\n" + mix;
    return ok_status();
  }

  Status roll_back() {
    const uint64_t number = SHOAL_TRY(choose_release());
    SHOAL_TRY(read_releases(number));
    const Release* const release = history_.find(number);
    if (release == nullptr) return conflict("another command has changed the project's releases");
    SHOAL_TRY(read_nodes(client_, *fleet_, project_, facts_));
    SHOAL_TRY(compare_versions(*release));
    const Plan plan = SHOAL_TRY(plan_return(project_.name, *release, facts_, command_.old_secrets));
    const std::string subject = format("{} to release {}", project_.name, number);
    print_text(format("Returning {}{}\n", subject,
                      release->is_good() ? "" : ", which has never succeeded"));
    SHOAL_TRY(check_plan(plan));
    if (command_.dry_run) return ok_status();
    if (!command_.yes) SHOAL_TRY(confirm_plan("rollback", plan));

    using Kind = manager::RecordRelease::Kind;
    ReleaseLog log(client_, project_.name);
    if (is_unrecorded_) SHOAL_TRY(log.record(Kind::kAdd, *release));
    SHOAL_TRY(log.record(Kind::kReturn, {number}));
    const Outcome outcome =
        SHOAL_TRY(roll_out_and_show(plan, facts_, *cluster_, command_.wait_seconds));
    if (!outcome.failures.empty()) {
      return report_failures("rollback", plan, outcome, log.describe_after_failure());
    }
    SHOAL_TRY(log.record(Kind::kEnd, {number}));
    SHOAL_TRY(await_former_tasks(client_, plan, outcome));
    print_text("\nReturned " + subject + ". Its data and your files have not changed.\n");
    return ok_status();
  }

 private:
  Status read_releases(uint64_t with_document) {
    history_ = SHOAL_TRY(read_history(client_, project_.name, with_document));
    is_unrecorded_ = history_.releases.empty();
    if (!is_unrecorded_) return ok_status();
    history_.releases.push_back(adopted_release(facts_, {.name = project_.name}));
    history_.target = history_.releases.back().number;
    return ok_status();
  }

  Result<uint64_t> choose_release() const {
    const Release* const release =
        command_.release == 0 ? history_.fallback(running_) : history_.find(command_.release);
    if (release != nullptr) return release->number;
    const std::string missing = command_.release == 0
                                    ? "no good release before the live one"
                                    : "no release " + std::to_string(command_.release);
    return not_found(format("project {} has {}: see `shoal project history -p {}`", project_.name,
                            missing, project_.name));
  }

  Status compare_versions(const Release& release) {
    for (const auto& [name, file] : facts_.files) {
      const auto version = release.files.find(manager::TaskFileId(text_at(file, "ID")));
      if (version == release.files.end()) continue;
      control::InspectFileRequest request;
      request.set_kind(manager::wire::to_wire(name.first->kind));
      request.set_file(version->first.str());
      request.set_compare_with_version(version->second);
      const auto found = client_.call(kInspectFile, request);
      if (!found && found.error().code == ErrorClass::kNotFound) continue;
      if (!found) return found.error();
      const auto& outdated = found->outdated_services();
      facts_.comparisons[name] = {found->same_data(), {outdated.begin(), outdated.end()}};
    }
    return ok_status();
  }

  // Prints the plan, or why it cannot be carried out.
  Status check_plan(const Plan& plan) const {
    for (const std::string& refusal : plan.stack.refusals) std::cerr << "  " << refusal << "\n";
    if (!plan.stack.refusals.empty()) return invalid_argument("nothing was changed");
    print_text(plan_text(plan, false));
    const bool asks = !plan.lost_policies.empty() || !plan.risks.empty();
    if (!asks || command_.yes || command_.dry_run || isatty(STDIN_FILENO) != 0) return ok_status();
    return invalid_argument("nothing was changed: read the warnings, and confirm with --yes");
  }

  Client& client_;
  const ProjectCommand& command_;
  const Project project_;
  const std::unique_ptr<migrate::Fleet> fleet_ = migrate::live_fleet(client_);
  const std::unique_ptr<Cluster> cluster_ = live_cluster(client_, fleet_->shoal());
  Facts facts_;
  manager::ProjectCode running_;
  ProjectHistory history_;
  bool is_unrecorded_ = false;  // The only release describes what runs.
};

}  // namespace

Status execute(Client& client, const Output& output, const ProjectCommand& command,
               std::string& out) {
  ProjectReleases releases(client, command, SHOAL_TRY(choose_project(client, command.project)));
  SHOAL_TRY(releases.read());
  return command.rolls_back ? releases.roll_back() : releases.print_history(output, out);
}

}  // namespace shoal::cli::deploy
