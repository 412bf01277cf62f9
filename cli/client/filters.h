// `--filter KEY=VALUE` and prune. The daemon evaluates the filters; this file only sends them.
#pragma once

#include <string>
#include <vector>

#include "cli/client/client.h"
#include "proto/resources.pb.h"

namespace shoal::cli {

using Filters = google::protobuf::RepeatedPtrField<resources::Filter>;

// Splits each text at its first "=". Returns kInvalidArgument for a text without one.
Result<Filters> parse_filters(const std::vector<std::string>& texts);

// Lists the objects that match `filters`. It calls `find` if there are any, and `list` otherwise.
template <typename Request, typename FindRequest, typename Response>
Result<Response> list_filtered(Client& client, const Method<Request, Response>& list,
                               const Method<FindRequest, Response>& find,
                               const std::type_identity_t<Request>& request,
                               const std::vector<std::string>& filters) {
  if (filters.empty()) return client.call(list, request);
  FindRequest filtered;
  *filtered.mutable_list() = request;
  *filtered.mutable_filters() = SHOAL_TRY(parse_filters(filters));
  return client.call(find, filtered);
}

// Lists one image for each name that matches `filters`.
Result<std::vector<containers::Image>> find_images(Client& client,
                                                   const std::vector<std::string>& filters);

// Prints `warning` and asks on standard input whether to continue.
bool confirmed(const char* warning);

// Appends `heading` and the names of the removed objects to `out`, even if the prune then fails.
Status prune(Client& client, const Method<resources::PruneRequest, resources::Pruned>& method,
             const std::vector<std::string>& filters, const char* heading, std::string& out);

}  // namespace shoal::cli
