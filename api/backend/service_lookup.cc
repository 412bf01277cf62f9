#include "api/backend/service_lookup.h"

#include "api/backend/caller.h"
#include "api/backend/routes.h"
#include "proto/control.pb.h"
#include "worker/assembly/worker.h"

namespace shoal::api {
namespace {

using FoundServices = worker::ServiceLookup::Services;

constexpr std::chrono::seconds kServiceCacheTimeout{10};
// Without a leader, Compose waits this long before the cached services decide.
constexpr std::chrono::seconds kServiceSpecTimeout{2};

Result<FoundServices> find_cached_services(const Parts& parts, const std::set<std::string>& names) {
  FoundServices out;
  if (parts.worker == nullptr) {
    if (parts.in_cluster) return unavailable("this node's worker is restarting");
    return out;
  }
  for (const auto& [id, view] : parts.worker->catalogue().services()) {
    if (names.contains(view->name))
      out[view->name] = {id.str(), view->stack, !view->backends.empty()};
  }
  return out;
}

}  // namespace

worker::ServiceLookup make_service_lookup(Strand& strand, const Parts& parts,
                                          rpc::Handler& cluster) {
  const auto find = [&strand, &parts](const std::set<std::string>& names) {
    Pending<FoundServices> pending(rpc::Deadline::clock::now() + kServiceCacheTimeout,
                                   parts.stopping);
    strand.post(
        [&parts, names, done = pending.receiver()] { done(find_cached_services(parts, names)); });
    return pending.get();
  };
  const auto inspect = [&parts,
                        &cluster](const std::string& id) -> Result<containers::ContainerSpec> {
    control::InspectServiceRequest request;
    request.set_service(id);
    Caller caller(cluster, parts.stopping);
    const auto found = SHOAL_TRY(caller.call(rpc::kInspectService, request, kServiceSpecTimeout));
    containers::ContainerSpec spec;
    if (spec.ParseFromString(found.service().service().spec().task().container())) return spec;
    return data_loss("the service's container settings are malformed");
  };
  return {find, inspect};
}

}  // namespace shoal::api
