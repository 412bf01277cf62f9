#include "api/docker/containers/lookup.h"

#include "base/types/error_reason.h"
#include "proto/rpc/table.h"

namespace shoal::api::docker {
namespace {

constexpr size_t kMaxReferenceBytes = 512;

}  // namespace

Result<containers::Container> find_container(Exchange& exchange, const std::string& reference) {
  containers::InspectRequest request;
  request.set_container(reference.starts_with('/') ? reference.substr(1) : reference);
  auto found = exchange.call(rpc::kInspectContainer, std::move(request));
  if (!found) return container_error(found.error(), reference);
  return std::move(*found->mutable_container());
}

Result<containers::Container> find_container(Exchange& exchange) {
  return find_container(exchange, exchange.id());
}

Error no_such_container(std::string_view reference) {
  const std::string shown(reference.substr(0, kMaxReferenceBytes));
  return not_found("No such container: " + shown).because(ErrorReason::kNoSuchContainer, shown);
}

Error container_error(const Error& error, std::string_view reference) {
  return error.reason == ErrorReason::kNoSuchContainer ? no_such_container(reference) : error;
}

}  // namespace shoal::api::docker
