#include "api/backend/backend.h"

#include <string_view>

#include "manager/backup/backup.h"

namespace shoal::api {

Backend::Backend(Lifecycle& node, rpc::Handler& cluster, worker::Containers& runtime)
    : cluster_(cluster) {
  add_lifecycle_routes(routes_, node);
  add_container_routes(routes_, runtime);
  add_pull_routes(routes_, runtime);
  add_resource_routes(routes_, *this);
  for (const rpc::MethodInfo& method : rpc::kMethods) {
    const Routes::Route& route = routes_[method.id];
    const bool for_cluster = std::string_view(method.name).starts_with(rpc::kClusterPrefix);
    SHOAL_CHECK(route.unary || route.stream || for_cluster, "each row of the table has a route");
  }
}

void Backend::handle(std::shared_ptr<rpc::Call> call) {
  if (const auto& serve = routes_[call->method].unary) return serve(call);
  cluster_.handle(std::move(call));
}

void Backend::open(std::shared_ptr<rpc::Stream> stream) {
  if (const auto& serve = routes_[stream->method].stream) return serve(stream);
  cluster_.open(std::move(stream));
}

size_t Backend::max_restore_bytes() { return manager::kMaxBackupBytes; }

}  // namespace shoal::api
