// The routes that are composed of several calls to the container runtime: the filtered list, prune
// and restart. They run on the runtime's thread pool because they block.
#include <algorithm>
#include <deque>
#include <memory>

#include "api/backend/filters.h"
#include "api/backend/parts.h"
#include "api/backend/routes.h"
#include "api/backend/runtime_calls.h"
#include "api/view/container_view.h"
#include "base/runtime/events.h"
#include "containers/engine/containers.h"
#include "containers/host/host_files.h"
#include "proto/agent_host.pb.h"

namespace shoal::api {
namespace {

Result<containers::Container> inspect_container(worker::Containers& runtime,
                                                const std::string& reference) {
  containers::InspectRequest request;
  request.set_container(reference.starts_with('/') ? reference.substr(1) : reference);
  return SHOAL_TRY(runtime.reports().inspect(request)).container();
}

// Replaces the values that name other objects with what container_filter() compares.
Result<Filters> resolve_container_filters(worker::Containers& runtime, Filters filters) {
  if (filters.size() > kMaxFilters) return filters;  // container_filter() refuses them.
  for (resources::Filter& filter : filters) {
    if (filter.key() == "before" || filter.key() == "since") {
      const int64_t created = SHOAL_TRY(inspect_container(runtime, filter.value())).created_at();
      filter.set_value(std::to_string(created));
    } else if (filter.key() == "ancestor") {
      const auto found = runtime.images().find(filter.value());
      if (found) filter.set_value(found->image.id());
    }
  }
  return filters;
}

Result<agent::ListUsedNetworksResponse> list_used_networks(
    worker::Containers& runtime, const agent::ListUsedNetworksRequest& /*request*/) {
  const std::set<std::string> used = SHOAL_TRY(runtime.used_networks());
  agent::ListUsedNetworksResponse response;
  response.mutable_networks()->Add(used.begin(), used.end());
  return response;
}

Result<containers::ListResponse> find_containers(worker::Containers& runtime,
                                                 const resources::FindContainersRequest& request) {
  const Filters filters = SHOAL_TRY(resolve_container_filters(runtime, request.filters()));
  const auto keep = SHOAL_TRY(container_filter(filters));
  containers::ListRequest list = request.list();
  if (has_filter(filters, "status")) list.set_all(true);
  containers::ListResponse response = SHOAL_TRY(runtime.reports().list(list));
  auto& all = *response.mutable_containers();
  all.erase(std::remove_if(all.begin(), all.end(), std::not_fn(keep)), all.end());
  return response;
}

// The daemon does both steps, so the container starts again even if the caller goes away.
Result<containers::RestartResponse> restart_container(worker::Containers& runtime,
                                                      const containers::RestartRequest& request) {
  const containers::Container container =
      SHOAL_TRY(inspect_container(runtime, request.stop().container()));
  containers::StopRequest stop = request.stop();
  stop.set_container(container.id());
  stop.set_restarting(true);
  SHOAL_TRY(runtime.stop(stop));
  containers::StartRequest start;
  start.set_container(container.id());
  SHOAL_TRY(runtime.start(start));
  return containers::RestartResponse();
}

// Removes stopped containers one at a time, and reports each removal before it starts the next.
// The removal itself refuses a container that was started meanwhile.
class ContainerPrune : public std::enable_shared_from_this<ContainerPrune> {
 public:
  ContainerPrune(worker::Containers& runtime, StreamPtr stream)
      : runtime_(runtime), stream_(std::move(stream)) {}

  // `filters` belongs to the stream.
  void start(const Filters& filters) {
    post([&filters](ContainerPrune& self) {
      if (const Status selected = self.select(filters); !selected) {
        return self.stream_->finish(selected);
      }
      self.remove_next();
    });
  }

 private:
  template <typename Step>
  void post(Step step) {
    if (!runtime_.crew().post([self = shared_from_this(), step] { step(*self); })) {
      stream_->finish(stopping_error());
    }
  }

  Status select(const Filters& filters) {
    const auto keep = SHOAL_TRY(container_prune_filter(filters, WallTime{worker::wall_now()}));
    containers::ListRequest request;
    request.set_all(true);
    const containers::ListResponse all = SHOAL_TRY(runtime_.reports().list(request));
    for (const containers::Container& container : all.containers()) {
      const auto state = container.status().state();
      // A task's new container is about to be started.
      const bool unused = state == containers::ContainerStatus::CREATED && !cli::is_task(container);
      if ((!unused && state != containers::ContainerStatus::EXITED) || !keep(container)) continue;
      resources::Pruned& candidate = candidates_.emplace_back();
      candidate.set_id(container.id());
      candidate.set_name(container.spec().name());
    }
    return ok_status();
  }

  uint64_t written_bytes(const std::string& id) {
    containers::MeasureRequest request;
    request.add_ids(id);
    const auto measured = runtime_.files().measure(request);
    return measured && measured->sizes().contains(id) ? measured->sizes().at(id).written_bytes()
                                                      : 0;
  }

  void remove_next() {
    while (!candidates_.empty() && !stream_->is_gone()) {
      resources::Pruned candidate = std::move(candidates_.front());
      candidates_.pop_front();
      candidate.set_bytes(written_bytes(candidate.id()));
      containers::RemoveRequest request;
      request.set_container(candidate.id());
      const auto removed = runtime_.remove(request);
      if (removed) {
        reclaimed_bytes_ += candidate.bytes();
        return stream_->write(candidate, [self = shared_from_this()] {
          self->post(std::mem_fn(&ContainerPrune::remove_next));
        });
      }
      const ErrorClass code = removed.error().code;
      if (code != ErrorClass::kConflict && code != ErrorClass::kNotFound) {
        errors_.add(removed.error());
      }
      // Each further removal would wait just as long for containerd.
      if (code == ErrorClass::kUnavailable || code == ErrorClass::kDeadlineExceeded) break;
    }
    events::emit("container", "prune", "", {{"reclaimed", std::to_string(reclaimed_bytes_)}});
    if (!stream_->is_gone()) stream_->finish(errors_.empty() ? ok_status() : errors_.join());
  }

  worker::Containers& runtime_;
  const StreamPtr stream_;
  std::deque<resources::Pruned> candidates_;
  uint64_t reclaimed_bytes_ = 0;
  ErrorList errors_;
};

}  // namespace

void add_container_set_routes(Routes& routes, worker::Containers& runtime) {
  const RuntimeCalls calls(routes, runtime);
  calls.add(rpc::kFindContainers, find_containers);
  calls.add(rpc::kListUsedNetworks, list_used_networks);
  calls.add(rpc::kRestartContainer, restart_container);
  calls.add(rpc::kMeasureContainers, runtime.files(), &worker::FileAccess::measure);
  routes.add_stream(rpc::kPruneContainers, [&runtime](const auto& request, const auto& stream) {
    std::make_shared<ContainerPrune>(runtime, stream)->start(request.filters());
  });
}

}  // namespace shoal::api
