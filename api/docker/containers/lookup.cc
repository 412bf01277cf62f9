#include "api/docker/containers/lookup.h"

#include "proto/rpc/table.h"

namespace shoal::api::docker {
namespace {

constexpr std::string_view kNoSuchContainer = "No such container: ";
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
  return not_found(std::string(kNoSuchContainer).append(reference.substr(0, kMaxReferenceBytes)));
}

Error container_error(const Error& error, std::string_view reference) {
  const bool missing =
      error.code == ErrorClass::kNotFound && error.message.starts_with(kNoSuchContainer);
  return missing ? no_such_container(reference) : error;
}

}  // namespace shoal::api::docker
