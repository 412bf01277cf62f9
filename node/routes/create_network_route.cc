#include "node/routes/create_network_route.h"

#include <algorithm>

#include "model/wire/common_wire.h"
#include "proto/control.pb.h"
#include "worker/overlay/attach/host_route_watch.h"

namespace shoal::node {
namespace {

using worker::HostRouteWatch;

constexpr Duration kRouteReportTime = 2 * (HostRouteWatch::kPause + HostRouteWatch::kLook);
constexpr Duration kRouteReportPoll = std::chrono::milliseconds(200);

bool overlaps_routes(const common::NetworkSpec& spec, const std::vector<Prefix>& routes) {
  return std::ranges::any_of(spec.subnets(), [&routes](const common::Subnet& each) {
    const Result<Prefix> subnet = Prefix::parse(each.subnet());
    return subnet && std::ranges::any_of(routes, std::bind_front(&Prefix::overlaps, *subnet));
  });
}

// Waits while the managers believe in an overlapping route that this host no longer has. Half of
// the time until the deadline is left for the second attempt.
void wait_for_route_report(const common::NetworkSpec& spec, rpc::Deadline deadline,
                           api::Caller& caller) {
  const Result<std::vector<Prefix>> current = HostRouteWatch::read();
  if (!current || overlaps_routes(spec, *current)) return;
  control::InspectNodeRequest self;
  self.set_node("self");
  const auto end =
      std::chrono::steady_clock::now() +
      std::min<Duration>(kRouteReportTime, (deadline - rpc::Deadline::clock::now()) / 2);
  do {
    const auto found = caller.call(rpc::kInspectNode, self, end - std::chrono::steady_clock::now());
    if (!found) return;
    const Result<manager::Node> node = manager::wire::from_wire(found->node());
    if (!node || node->spec.role != manager::Role::kManager ||
        !overlaps_routes(spec, node->description.host_routes)) {
      return;
    }
  } while (caller.sleep(kRouteReportPoll) && std::chrono::steady_clock::now() < end);
}

}  // namespace

void add_create_network_route(api::BlockingRoutes& routes, rpc::Handler& cluster) {
  using Response = control::CreateNetworkResponse;
  const auto serve = [&routes, &cluster](const control::CreateNetworkRequest& request,
                                         const api::Reply<Response>& reply) {
    const auto try_again = [&cluster, &request, reply](api::Caller& caller) {
      wait_for_route_report(request.spec(), reply.deadline(), caller);
      cluster.call(rpc::kCreateNetwork, request, reply.deadline(), reply);
    };
    const std::string& driver = request.spec().driver();
    const bool may_overlap =
        !request.spec().subnets().empty() && (driver.empty() || driver == "overlay");
    cluster.call(rpc::kCreateNetwork, request, reply.deadline(),
                 [&routes, may_overlap, try_again, reply](Result<Response> created,
                                                          const std::string& notice) {
                   const bool refused = !created && created.error().code == ErrorClass::kConflict;
                   if (refused && may_overlap && routes.post(try_again)) return;
                   reply(std::move(created), notice);
                 });
  };
  routes.routes().add(rpc::kCreateNetwork, serve);
}

}  // namespace shoal::node
