#include "api/backend/backend.h"

#include <string_view>

#include "api/backend/audit.h"
#include "api/backend/closed_ports.h"
#include "api/backend/cluster_router.h"
#include "api/backend/event_streams.h"
#include "api/backend/registry_routes.h"
#include "api/backend/task_exec_routes.h"
#include "containers/engine/containers.h"
#include "manager/backup/backup.h"
#include "proto/resources.pb.h"

namespace shoal::api {

Backend::Backend(Lifecycle& node, ClusterRouter& cluster, worker::Containers& runtime,
                 worker::ImageSupply& supply, NodeStreams& streams, const ExternalContext& external,
                 const AddDiagnostics& add_diagnostics)
    : cluster_(cluster), vpn_(*external.gateways), audit_names_(runtime, external) {
  add_lifecycle_routes(routes_, node, external);
  add_container_routes(routes_, runtime);
  add_container_set_routes(routes_, runtime);
  add_container_control_routes(routes_, runtime);
  add_detach_route(routes_, runtime, cluster);
  add_external_routes(routes_, external);
  add_service_volume_routes(routes_, runtime, external);
  add_copy_routes(routes_, runtime);
  add_stream_routes(routes_, runtime);
  add_task_exec_routes(routes_, *this, cluster, runtime,
                       {streams, exec_steps_, external.parts.stopping});
  add_image_routes(routes_, runtime, supply);
  add_archive_routes(routes_, runtime);
  add_event_routes(routes_, runtime.stop_token());
  add_pull_routes(routes_, runtime);
  add_resource_routes(routes_, *this);
  add_registry_routes(routes_, runtime);
  add_service_routes(routes_, cluster,
                     {std::bind_front(resolve_service_image, std::ref(runtime), std::ref(supply)),
                      std::bind_front(&ClusterRouter::stored_credentials, &cluster)});
  add_system_routes(routes_, *this, describe_runtime(runtime));
  add_describe_image_route(routes_, runtime);
  add_diagnostics(agents_, diagnoses_);
  for (const rpc::MethodInfo& method : rpc::kMethods) {
    const Routes::Route& route = routes_[method.id];
    const bool for_cluster = std::string_view(method.name).starts_with(rpc::kClusterPrefix);
    SHOAL_CHECK(route.unary || route.stream || for_cluster, "each row of the table has a route");
  }
}

void Backend::stop_diagnostics() {
  vpn_.stop();
  diagnoses_.stop();
  agents_.stop();
  exec_steps_.stop();
}

void Backend::handle(std::shared_ptr<rpc::Call> call) {
  audit_call(*call, audit_names_);
  report_closed_ports(call, *this);
  if (const auto& serve = routes_[call->method].unary) return serve(call);
  cluster_.handle(std::move(call));
}

void Backend::open(std::shared_ptr<rpc::Stream> stream) {
  stream = audit_stream(std::move(stream), audit_names_);
  if (const auto& serve = routes_[stream->method].stream) return serve(stream);
  cluster_.open(std::move(stream));
}

size_t Backend::max_restore_bytes() { return manager::kMaxBackupBytes; }

}  // namespace shoal::api
