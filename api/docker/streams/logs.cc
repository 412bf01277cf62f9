// The route of a container's log.
#include "api/docker/containers/lookup.h"
#include "api/docker/streams/frames.h"
#include "api/docker/streams/handlers.h"
#include "base/types/number.h"

namespace shoal::api::docker {

Status send_container_logs(Exchange& exchange) {
  const bool send_output = exchange.query_bool("stdout");
  const bool send_errors = exchange.query_bool("stderr");
  if (!send_output && !send_errors) {
    return invalid_argument("Bad parameters: you must choose at least one stream");
  }
  containers::LogsRequest request;
  request.set_follow(exchange.query_bool("follow"));
  request.set_since(SHOAL_TRY(exchange.query_time("since")));
  request.set_until(SHOAL_TRY(exchange.query_time("until")));
  // As in Docker, everything but a count means "all".
  if (const auto count = parse_number<uint64_t>(exchange.query("tail"))) request.set_tail(*count);

  const containers::Container container = SHOAL_TRY(find_container(exchange));
  request.set_container(container.id());
  request.set_announce(true);
  const LogFormat format{.tty = container.spec().tty(),
                         .timestamps = exchange.query_bool("timestamps"),
                         .details = exchange.query_bool("details")};
  Status sent = exchange.stream(rpc::kLogs, request, [&](const containers::LogsResponse& response) {
    if (!exchange.has_responded()) {
      return exchange.begin_stream(output_content_type(format.tty, exchange.api_version()));
    }
    std::string out;
    for (const auto& line : response.lines()) {
      if (!(line.from_stderr() ? send_errors : send_output)) continue;
      format.append(out, line.from_stderr(), WallTime{line.time()}, response.details(),
                    line.text());
    }
    return out.empty() ? ok_status() : exchange.write(out);
  });
  if (sent) return sent;
  if (!exchange.has_responded()) return container_error(sent.error(), exchange.id());
  std::string out;
  append_output(out, format.tty, OutputStream::kSystemError,
                "Error grabbing logs: " + sent.error().message + "\n");
  return exchange.write(out);
}

}  // namespace shoal::api::docker
