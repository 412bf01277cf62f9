// Serves Detach. With `force`, an endpoint that this host does not have may belong to a node that
// is down, so the managers are asked to release it.
#include "api/backend/routes.h"
#include "containers/engine/containers.h"
#include "proto/control.pb.h"

namespace shoal::api {
namespace {

void release_on_managers(rpc::Handler& cluster, const control::DetachRequest& request,
                         const Error& not_here, const Reply<control::DetachResponse>& reply) {
  control::ReleaseEndpointRequest release;
  release.set_network(request.network());
  release.set_endpoint(request.endpoint());
  cluster.call(rpc::kReleaseEndpoint, std::move(release), reply.deadline(),
               [not_here, reply](const Result<control::ReleaseEndpointResponse>& released,
                                 const std::string& /*notice*/) {
                 if (released) return reply(control::DetachResponse());
                 Error error = not_here;
                 if (released.error().code != ErrorClass::kNotFound) {
                   error.message +=
                       "; cannot release it from another node either: " + released.error().message;
                 }
                 reply(std::move(error));
               });
}

}  // namespace

void add_detach_route(Routes& routes, worker::Containers& runtime, rpc::Handler& cluster) {
  routes.add(rpc::kDetach, [&runtime, &cluster](const auto& request, const auto& reply) {
    runtime.disconnect(request, [&cluster, request, reply](Result<control::DetachResponse> result) {
      if (result || !request.force() || result.error().code != ErrorClass::kNotFound) {
        return reply(std::move(result));
      }
      release_on_managers(cluster, request, result.error(), reply);
    });
  });
}

}  // namespace shoal::api
