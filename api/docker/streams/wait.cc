// The route that waits for a container's exit or removal.
#include "api/docker/containers/lookup.h"
#include "api/docker/streams/handlers.h"

namespace shoal::api::docker {
namespace {

Result<streams::WaitForRequest::Condition> parse_wait_condition(const std::string& text) {
  if (text.empty() || text == "not-running") return streams::WaitForRequest::NOT_RUNNING;
  if (text == "next-exit") return streams::WaitForRequest::NEXT_EXIT;
  if (text == "removed") return streams::WaitForRequest::REMOVED;
  return invalid_argument("invalid condition: \"" + text +
                          "\": expected not-running, next-exit or removed");
}

}  // namespace

Status wait_for_container(Exchange& exchange) {
  streams::WaitForRequest request;
  request.set_condition(SHOAL_TRY(parse_wait_condition(exchange.query("condition"))));
  // The backend also knows the exit codes of containers that were removed automatically.
  const auto container = find_container(exchange);
  request.set_container(container ? container->id() : exchange.id());
  Status waited =
      exchange.stream(rpc::kWaitFor, request, [&](const streams::WaitForResponse& response) {
        // `docker run` starts the container when it has received these headers.
        if (!response.done()) return exchange.begin_stream("application/json");
        return exchange.write_json_line(Value::object({{"StatusCode", response.exit_code()}}));
      });
  if (waited) return waited;
  if (!exchange.has_responded()) return container_error(waited.error(), exchange.id());
  return exchange.write_json_line(Value::object(
      {{"StatusCode", -1}, {"Error", Value::object({{"Message", waited.error().message}})}}));
}

}  // namespace shoal::api::docker
