#include "api/docker/cluster/common.h"

#include <algorithm>

#include "api/docker/cluster/on_manager.h"

namespace shoal::api::docker {

Handler swarm_handler(Handler handler) {
  return [inner = on_manager(std::move(handler))](Exchange& exchange) -> Status {
    Status result = inner(exchange);
    if (result || result.error().code != ErrorClass::kConflict) return result;
    return invalid_argument(result.error().message);
  };
}

Status read_prune_filters(const Exchange& exchange, std::initializer_list<std::string_view> keys,
                          resources::PruneRequest& out) {
  SHOAL_TRY(exchange.filters(*out.mutable_filters()));
  for (const resources::Filter& filter : out.filters()) {
    if (std::ranges::find(keys, filter.key()) != keys.end()) continue;
    std::string message = "invalid filter '" + filter.key() + "'; valid keys:";
    for (const std::string_view key : keys) message.append(" ").append(key);
    return invalid_argument(std::move(message));
  }
  return ok_status();
}

void read_string_map(const JsonInput& in, google::protobuf::Map<std::string, std::string>& out) {
  out.clear();
  for (const auto& [key, value] : in.string_map()) out[key] = value;
}

}  // namespace shoal::api::docker
