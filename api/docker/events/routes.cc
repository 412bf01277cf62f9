#include "api/docker/events/routes.h"

#include "api/view/event_view.h"

namespace shoal::api::docker {
namespace {

Status get_events(Exchange& exchange) {
  events::WatchRequest request;
  if (!exchange.query("since").empty()) request.set_since(SHOAL_TRY(exchange.query_time("since")));
  if (!exchange.query("until").empty()) request.set_until(SHOAL_TRY(exchange.query_time("until")));
  SHOAL_TRY(exchange.filters(*request.mutable_filters()));
  // The headers wait for the first batch, so a client that has them misses no later event. The
  // format has no place for an error: clients see a response that was cut short.
  const auto send = [&exchange](const events::EventBatch& batch) -> Status {
    if (!exchange.has_responded()) SHOAL_TRY(exchange.begin_stream("application/json"));
    // Some clients decode each chunk as one event.
    for (const events::Event& event : batch.events()) {
      SHOAL_TRY(exchange.write_json_line(cli::event_document(event)));
    }
    return ok_status();
  };
  return exchange.stream(rpc::kWatchEvents, std::move(request), send);
}

}  // namespace

void add_events_routes(Router& router) { router.add("GET", "/events", get_events); }

}  // namespace shoal::api::docker
