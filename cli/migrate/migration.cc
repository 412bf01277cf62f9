#include "cli/migrate/migration.h"

#include <algorithm>
#include <cstdio>
#include <filesystem>

#include "base/codec/unicode.h"
#include "cli/client/filters.h"
#include "cli/migrate/clusters.h"
#include "cli/migrate/node/survey.h"
#include "proto/agent_migration.pb.h"

namespace shoal::cli::migrate {
namespace {

constexpr uint32_t kCallSeconds = 15;  // more than a relayed call may take
// A task gets this long to stop, beyond its grace period.
constexpr uint64_t kStopSeconds = 120;
constexpr uint64_t kNanosecondsPerSecond = 1'000'000'000;

// With one of these, a service that has moved would not start or not be reachable.
std::vector<std::string> problems_of(const common::Node& node) {
  static const std::set<std::string> kCodes = {"containerd-unreachable", "disk-full",
                                               "firewall-drops-traffic", "forwarding-disabled",
                                               "overlay-network"};
  std::vector<std::string> problems;
  for (const common::HealthWarning& warning : node.health()) {
    if (!kCodes.contains(warning.code())) continue;
    problems.push_back("Shoal reports " + warning.code() + ". Run `shoal status` on " +
                       node.description().hostname() + " for the remedy.");
  }
  return problems;
}

Result<agent::RunMigrationStepResponse> call_for_step(Client& client, const Host& host,
                                                      const agent::RunMigrationStepRequest& step) {
  control::CallNodeRequest request;
  request.set_node_id(host.shoal_node);
  request.set_method(kRunMigrationStep.name);
  request.set_request(step.SerializeAsString());
  const auto answer = SHOAL_TRY(client.call(kCallNode, request, kCallSeconds));
  agent::RunMigrationStepResponse response;
  if (!response.ParseFromString(answer.response())) return data_loss("its answer is malformed");
  return response;
}

Result<Value> wait_for_step(Client& client, const Host& host, const std::string& id) {
  agent::RunMigrationStepRequest request;
  request.set_id(id);
  agent::RunMigrationStepResponse response;
  while (!response.done()) response = SHOAL_TRY(call_for_step(client, host, request));
  Value output = SHOAL_TRY(parse_document(response.output()));
  if (const std::string error = text_at(output, "Error"); !error.empty()) {
    return internal_error(error);
  }
  return output;
}

}  // namespace

Value step_named(const char* name, Value::Object members) {
  members.emplace_back("Step", name);
  return members;
}

Migration::Migration(Client& client, const MigrateCommand& command)
    : client_(client),
      command_(command),
      swarm_(engine_of_docker_client()),
      shoal_(engine_at(std::filesystem::path(client.socket()).parent_path() / "docker.sock",
                       "shoald")) {}

Status Migration::open() {
  SHOAL_TRY(check_is_swarm_manager());
  situation_.swarm = SHOAL_TRY(read_cluster(*swarm_));
  SHOAL_TRY(select_scope(situation_, command_.names));  // A wrong name fails before the survey.
  const Status in_cluster = reread_shoal();
  if (!in_cluster && command_.action != MigrateCommand::Action::kCheck) {
    return in_cluster.error().wrap("run this command on a manager of Shoal");
  }
  if (command_.action != MigrateCommand::Action::kCheck) {
    SHOAL_TRY(resume_paused_nodes(*swarm_, situation_.swarm));
    SHOAL_TRY(resume_paused_nodes(*shoal_, target()));
  }
  if (in_cluster) SHOAL_TRY(survey_hosts());
  if (situation_.hosts.empty() && command_.action == MigrateCommand::Action::kCheck) {
    situation_.shoal.reset();
    situation_.unseen.clear();
    SHOAL_TRY(survey_this_host());
  }
  note_unseen_nodes();
  scope_ = SHOAL_TRY(select_scope(situation_, command_.names));
  return ok_status();
}

Status Migration::reread_shoal() {
  situation_.shoal = SHOAL_TRY(read_cluster(*shoal_));
  return ok_status();
}

Status Migration::check_is_swarm_manager() {
  const Value version = SHOAL_TRY(swarm_->get("/version"));
  if (text_at(version, "Platform.Name").starts_with("Shoal")) {
    return invalid_argument(
        "the Docker client talks to Shoal, and not to the Swarm: set DOCKER_HOST or "
        "DOCKER_CONTEXT to a manager's dockerd");
  }
  const Value info = SHOAL_TRY(swarm_->get("/info"));
  if (flag_at(info, "Swarm.ControlAvailable")) return ok_status();
  return conflict("dockerd on " + text_at(info, "Name") +
                  " is not a manager of a Swarm, or is locked: run this command on a manager");
}

Status Migration::survey_hosts() {
  const auto nodes = SHOAL_TRY(client_.call(kListNodes, control::ListNodesRequest()));
  std::vector<Host> candidates;
  for (const common::Node& node : nodes.nodes()) {
    Host& host = candidates.emplace_back();
    host.name = node.description().hostname();
    host.shoal_node = node.id();
    host.problems = problems_of(node);
  }
  std::ranges::sort(candidates, {}, &Host::name);
  Steps steps;
  for (const Host& host : candidates) steps[&host] = step_named("survey");
  for (auto& [candidate, survey] : try_steps(steps)) {
    if (!survey) {
      // A node of Shoal that has never been in the Swarm is not missed.
      if (find_item(situation_.swarm.nodes, "Description.Hostname", candidate->name) != nullptr) {
        situation_.unseen.push_back("No answer from " + survey.error().message + ".");
      }
      continue;
    }
    Host host = *candidate;
    host.docker = at(*survey, "Docker");
    host.shoal = at(*survey, "Shoal");
    host.volume_states = at(*survey, "VolumeStates");
    host.shoal_socket = text_at(*survey, "ShoalSocket");
    host.swarm_node = text_at(host.docker, "SwarmNode");
    if (situation_.swarm.node(host.swarm_node) != nullptr) situation_.hosts.push_back(host);
  }
  return ok_status();
}

Status Migration::survey_this_host() {
  Host host;
  host.docker = SHOAL_TRY(survey_engine(*swarm_));
  host.swarm_node = text_at(host.docker, "SwarmNode");
  host.name = hostname_of(situation_.swarm, host.swarm_node);
  situation_.hosts.push_back(std::move(host));
  situation_.unseen.emplace_back(
      "Whether the hosts can run Shoal. Run `shoal doctor` on each, and this command again on a "
      "manager of the new cluster.");
  return ok_status();
}

void Migration::note_unseen_nodes() {
  std::vector<std::string> names;
  for (const Value& node : situation_.swarm.nodes) {
    if (situation_.host_in_swarm(text_at(node, "ID")) != nullptr) continue;
    names.push_back(text_at(node, "Description.Hostname"));
  }
  if (names.empty()) return;
  situation_.unseen.insert(
      situation_.unseen.begin(),
      "The volumes, images, containers and settings of dockerd on " + listed(names) + ".");
}

std::map<const Host*, Result<Value>> Migration::try_steps(const Steps& steps) {
  std::map<const Host*, Result<agent::RunMigrationStepResponse>> begun;
  for (const auto& [host, step] : steps) {
    agent::RunMigrationStepRequest request;
    request.set_step(step.json());
    begun.emplace(host, call_for_step(client_, *host, request));
  }
  std::map<const Host*, Result<Value>> results;
  for (const auto& [host, call] : begun) {
    Result<Value> output = call ? wait_for_step(client_, *host, call->id()) : call.error();
    results.emplace(host, output ? std::move(output) : output.error().wrap(host->name));
  }
  return results;
}

Result<Outputs> Migration::run_steps(const Steps& steps) {
  Outputs outputs;
  for (auto& [host, result] : try_steps(steps)) outputs[host] = SHOAL_TRY(result);
  return outputs;
}

Result<Value> Migration::run_step_on(const Host& host, const Value& step) {
  return std::move(try_steps({{&host, step}}).at(&host));
}

Steps Migration::on_every_host(const Value& step) const {
  Steps steps;
  for (const Host& host : situation_.hosts) steps[&host] = step;
  return steps;
}

Status Migration::wait_until_stopped(const Group& services, bool in_shoal) {
  uint64_t grace = 0;
  for (const Service* service : services) {
    grace = std::max(grace, number_at(service->spec, "TaskTemplate.ContainerSpec.StopGracePeriod"));
  }
  const Value step =
      step_named("wait", {{"Services", array_of(names_of(services))},
                          {"InShoal", in_shoal},
                          {"Seconds", grace / kNanosecondsPerSecond + kStopSeconds}});
  SHOAL_TRY(run_steps(on_every_host(step)));
  return ok_status();
}

Status Migration::check_health() {
  const auto nodes = SHOAL_TRY(client_.call(kListNodes, control::ListNodesRequest()));
  for (const common::Node& node : nodes.nodes()) {
    const std::vector<std::string> problems = problems_of(node);
    if (problems.empty() || situation_.host_in_shoal(node.id()) == nullptr) continue;
    return conflict("services in Shoal may be unreachable. " + problems.front() +
                    " Then run this command again, or run `shoal migrate rollback` now");
  }
  return ok_status();
}

Status Migration::confirm(const std::string& warning) const {
  if (command_.yes || confirmed(warning.c_str())) return ok_status();
  return internal_error("canceled: no service was stopped or removed");
}

void print_now(const std::string& text) {
  std::fputs(escape_text(text).c_str(), stdout);
  std::fflush(stdout);
}

}  // namespace shoal::cli::migrate
