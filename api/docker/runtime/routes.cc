#include "api/docker/runtime/routes.h"

#include "api/docker/containers/lookup.h"
#include "api/view/stats_view.h"
#include "model/settings/container_json.h"
#include "model/settings/container_table.h"

namespace shoal::api::docker {
namespace {

constexpr std::chrono::seconds kStatsInterval{1};

std::string without_slash(const std::string& name) {
  return name.starts_with('/') ? name.substr(1) : name;
}

// Calls a method for the container that the route names.
template <typename Request, typename Response>
Result<Response> call_for_container(Exchange& exchange,
                                    const rpc::Method<Request, Response>& method,
                                    Request request = {}) {
  request.set_container(without_slash(exchange.id()));
  Result<Response> response = exchange.call(method, std::move(request));
  if (!response) return container_error(response.error(), exchange.id());
  return response;
}

Status rename_container(Exchange& exchange) {
  containers::RenameRequest request;
  request.set_name(without_slash(exchange.query("name")));
  SHOAL_TRY(call_for_container(exchange, rpc::kRenameContainer, std::move(request)));
  return exchange.respond(204);
}

Status pause_container(Exchange& exchange) {
  SHOAL_TRY(call_for_container(exchange, rpc::kPauseContainer));
  return exchange.respond(204);
}

Status unpause_container(Exchange& exchange) {
  const auto unpaused = call_for_container(exchange, rpc::kUnpauseContainer);
  if (unpaused) return exchange.respond(204);
  // Docker has no 409 on this route.
  if (unpaused.error().code != ErrorClass::kConflict) return unpaused.error();
  return exchange.fail(500, unpaused.error().message);
}

Status update_container(Exchange& exchange) {
  constexpr int kFirstVersionWithPidsLimit = 40;
  const JsonInput body = SHOAL_TRY(exchange.json_body());
  containers::ContainerSpec changes;
  std::vector<std::string> warnings;
  SHOAL_TRY(settings::container_table().read(settings::Form::kUpdate, body, changes, warnings));
  containers::UpdateRequest request;
  containers::Resources& resources = *request.mutable_resources() = changes.resources();
  if (changes.has_restart()) *request.mutable_restart() = changes.restart();
  if (exchange.api_version() < kFirstVersionWithPidsLimit) {
    if (resources.pids() > 0) warnings.emplace_back("PidsLimit is ignored before API version 1.40");
    resources.clear_pids();
  }
  SHOAL_TRY(body.status());
  settings::warn_of_unread(body, warnings);
  SHOAL_TRY(call_for_container(exchange, rpc::kUpdateContainer, std::move(request)));
  Value answer = Value::object({});
  answer.set("Warnings",
             warnings.empty() ? Value() : Value::array({warnings.begin(), warnings.end()}));
  return exchange.respond(200, answer);
}

Status list_container_processes(Exchange& exchange) {
  containers::TopRequest request;
  request.set_ps_args(exchange.query("ps_args"));
  const auto table =
      SHOAL_TRY(call_for_container(exchange, rpc::kTopContainer, std::move(request)));
  Value processes = Value::array();
  for (const auto& process : table.processes()) {
    processes.push(Value::Array(process.fields().begin(), process.fields().end()));
  }
  return exchange.respond(
      200, Value::object({{"Processes", std::move(processes)},
                          {"Titles", Value::Array(table.titles().begin(), table.titles().end())}}));
}

Result<containers::ContainerStats> sample_stats(Exchange& exchange, const std::string& reference) {
  containers::StatsRequest request;
  request.add_containers(reference);
  auto response = exchange.call(rpc::kContainerStats, std::move(request));
  if (!response) return container_error(response.error(), exchange.id());
  return std::move(*response->mutable_containers(0));
}

// As in Docker, the stream continues with empty documents while the container is stopped, and ends
// when the container is removed.
Status stream_stats(Exchange& exchange, containers::ContainerStats sample) {
  SHOAL_TRY(exchange.begin_stream("application/json"));
  containers::ContainerStats previous;
  while (true) {
    SHOAL_TRY(exchange.write_json_line(cli::stats_document(sample, previous)));
    SHOAL_TRY(exchange.sleep(kStatsInterval));
    auto next = sample_stats(exchange, sample.id());
    if (!next) return next.error().code == ErrorClass::kNotFound ? ok_status() : next.error();
    previous = std::exchange(sample, std::move(*next));
    // The counters begin again with each start. Clients subtract them as unsigned numbers.
    if (sample.cpu().total() < previous.cpu().total()) previous.Clear();
  }
}

Status get_container_stats(Exchange& exchange) {
  const bool stream = exchange.query_bool("stream", true);
  const bool one_shot = exchange.query_bool("one-shot");
  containers::ContainerStats first =
      SHOAL_TRY(sample_stats(exchange, without_slash(exchange.id())));
  if (stream && one_shot) return invalid_argument("cannot have stream=true and one-shot=true");
  if (stream) return stream_stats(exchange, std::move(first));
  if (one_shot || first.read_at() == 0)
    return exchange.respond(200, cli::stats_document(first, {}));
  SHOAL_TRY(exchange.sleep(kStatsInterval));
  const containers::ContainerStats second = SHOAL_TRY(sample_stats(exchange, first.id()));
  if (second.cpu().total() < first.cpu().total()) first.Clear();
  return exchange.respond(200, cli::stats_document(second, first));
}

}  // namespace

void add_runtime_routes(Router& router) {
  router.add("POST", "/containers/{id}/rename", rename_container);
  router.add("POST", "/containers/{id}/pause", pause_container);
  router.add("POST", "/containers/{id}/unpause", unpause_container);
  router.add("POST", "/containers/{id}/update", update_container);
  router.add("GET", "/containers/{id}/top", list_container_processes);
  router.add("GET", "/containers/{id}/stats", get_container_stats);
}

}  // namespace shoal::api::docker
