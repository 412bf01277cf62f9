#include "manager/api/cluster_service.h"

#include "manager/api/call_context.h"

namespace shoal::manager {
namespace {

Result<rpc::Forwarder> admit_manager(const grpc::CallbackServerContext& context) {
  const Caller caller = caller_of(context);
  SHOAL_TRY(authorize(caller, Method::kCluster));
  return rpc::Forwarder{caller.node, request_id_of(context), retried_since(context)};
}

}  // namespace

ClusterService::ClusterService(ClusterHandler& handler)
    : rpc::Service(handler, {.prefix = rpc::kClusterPrefix, .admit = admit_manager}) {}

}  // namespace shoal::manager
