// The routes that list and remove volumes. A prune spares the volumes that services need and the
// copies that were set aside, and the managers learn of each removal.
// `volume rm` sets `with_plugins`, and a prune sets `measure`. A request with neither is refused
// only if the leader answers that a service needs the volume.
#include <algorithm>
#include <future>
#include <memory>

#include "api/backend/parts.h"
#include "api/backend/routes.h"
#include "base/runtime/log.h"
#include "base/types/format.h"
#include "containers/engine/containers.h"
#include "containers/volumes/service_marker.h"
#include "model/copy_orders.h"
#include "model/quote.h"
#include "worker/tasks/service_volumes.h"

namespace shoal::api {
namespace {

using NeededVolumes = worker::ServiceVolumes::Answer;

// Returns the notice of a prune that keeps volumes because the leader did not answer. Docker's
// client cannot show a notice, so the log gets a line too.
std::string warn_of_kept_volumes(const Error& error) {
  log::warn("volumes", "named volumes are kept by a prune without a leader error={}",
            error.message);
  return "warning: cannot ask the managers which volumes services need (no leader answers), so "
         "named volumes are kept: prune again later, or delete a volume and its data with "
         "`shoal volume rm NAME`";
}

// Callbacks hold copies of this object.
class ServiceVolumeRoutes {
 public:
  ServiceVolumeRoutes(worker::Containers& runtime, const ExternalContext& context)
      : runtime_(runtime), strand_(context.strand), parts_(context.parts) {}

  // Runs (this->*serve)(request, needed, reply) on the runtime's thread pool. `needed` is empty
  // unless the request belongs to a prune.
  template <typename Serve, typename Request, typename Response>
  void run(Serve serve, bool prunes, const Request& request, const Reply<Response>& reply) const {
    const auto then = [*this, serve, &request, reply](const NeededVolumes& needed) {
      const auto job = [*this, serve, &request, needed, reply] {
        (this->*serve)(request, needed, reply);
      };
      if (!runtime_.crew().post(job)) reply(stopping_error());
    };
    if (!prunes) return then(dispatch::SyncVolumesResponse());
    strand_.post([&parts = parts_, then, reply] {
      if (!parts.require_running()) return reply(stopping_error());
      if (parts.service_volumes) return parts.service_volumes->find_needed(then);
      if (parts.in_cluster) return then(unavailable("this node is not connected to the leader"));
      then(dispatch::SyncVolumesResponse());
    });
  }

  void list(const containers::ListVolumesRequest& request, const NeededVolumes& needed,
            const Reply<containers::ListVolumesResponse>& reply) const {
    Result<containers::ListVolumesResponse> listed = runtime_.volumes().list(request);
    if (!listed) return reply(listed.error());
    auto& volumes = *listed->mutable_volumes();
    const auto is_set_aside = [&](const containers::Volume& each) {
      return request.for_prune() && !manager::original_of_copy(each.name()).empty();
    };
    volumes.erase(std::remove_if(volumes.begin(), volumes.end(), is_set_aside), volumes.end());
    const auto is_kept = [&](const containers::Volume& each) {
      if (needed) return needed->needed().contains(each.name());
      return each.containers().empty() && may_be_needed(each.name());
    };
    const auto end = std::remove_if(volumes.begin(), volumes.end(), is_kept);
    const bool warns = !needed && end != volumes.end();
    volumes.erase(end, volumes.end());
    // A volume that a service has mounted by its name counts as named, also after `stack rm`.
    for (containers::Volume& each : volumes) {
      if (!request.for_prune() || !may_be_needed(each.name())) continue;
      each.mutable_labels()->erase(std::string(worker::Volumes::kAnonymousLabel));
    }
    reply(std::move(listed), warns ? warn_of_kept_volumes(needed.error()) : "");
  }

  void remove(const containers::RemoveVolumeRequest& request, const NeededVolumes& needed,
              const Reply<containers::RemoveVolumeResponse>& reply) const {
    const std::string& name = request.name();
    const bool named = may_be_needed(name);
    if (needed && needed->needed().contains(name)) {
      return reply(conflict("volume " + name + " is kept, because service \"" +
                            needed->needed().at(name) + "\" needs it: to discard it anyway, " +
                            "delete its data with `shoal volume rm " + name + "`"));
    }
    if (!needed && named && request.measure()) {
      return reply(conflict("volume " + name + " is kept, because a service may need it"),
                   warn_of_kept_volumes(needed.error()));
    }
    const auto removed =
        runtime_.volumes().remove(request, [&] { return check_no_service_mounts(name); });
    if (!removed || !named) return reply(removed);
    strand_.post([&parts = parts_, name, removed, reply] {
      if (!parts.service_volumes) return reply(removed);
      parts.service_volumes->report_removal(name, [removed, reply] { reply(removed); });
    });
  }

 private:
  // Blocks until the leader has answered.
  Status check_no_service_mounts(const std::string& name) const {
    const auto promise = std::make_shared<std::promise<NeededVolumes>>();
    std::future<NeededVolumes> future = promise->get_future();
    strand_.post([&parts = parts_, name, promise] {
      const auto then = [promise](const NeededVolumes& answer) { promise->set_value(answer); };
      if (!parts.require_running()) return then(stopping_error());
      if (parts.service_volumes) return parts.service_volumes->find_global_user(name, then);
      if (parts.in_cluster) return then(unavailable("this node is not connected to the leader"));
      then(dispatch::SyncVolumesResponse());
    });
    const bool in_time =
        future.wait_for(2 * worker::ServiceVolumes::kTimeout) == std::future_status::ready;
    const NeededVolumes users =
        in_time ? future.get() : NeededVolumes(unavailable("no leader answers"));
    if (!users) {
      return unavailable(format(
          "all nodes share it, and the managers cannot say whether a service uses it ({}): try "
          "again later",
          users.error().message));
    }
    if (!users->needed().contains(name)) return ok_status();
    return conflict(format("all nodes share it, and it is in use by service {}",
                           quote_input(users->needed().at(name))));
  }

  bool may_be_needed(const std::string& name) const {
    const worker::Volumes& volumes = runtime_.volumes().store();
    const Result<containers::Volume> volume = volumes.find(name);
    if (!volume)
      return volume.error().code != ErrorClass::kNotFound && check_volume_name(name).ok();
    return !volume->labels().contains(worker::Volumes::kAnonymousLabel) ||
           worker::is_named_by_service(volumes, name);
  }

  worker::Containers& runtime_;
  Strand& strand_;
  const Parts& parts_;
};

}  // namespace

void add_service_volume_routes(Routes& routes, worker::Containers& runtime,
                               const ExternalContext& context) {
  const ServiceVolumeRoutes volumes(runtime, context);
  routes.add(rpc::kListVolumes, [volumes](const auto& request, const auto& reply) {
    volumes.run(&ServiceVolumeRoutes::list, request.for_prune(), request, reply);
  });
  routes.add(rpc::kRemoveVolume, [volumes](const auto& request, const auto& reply) {
    volumes.run(&ServiceVolumeRoutes::remove, !request.with_plugins(), request, reply);
  });
}

}  // namespace shoal::api
