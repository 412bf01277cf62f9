// Routes maps each method of the RPC table to the function that serves it. The compiler checks the
// function against the method's message types.
#pragma once

#include <array>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "proto/rpc/call.h"

namespace shoal {
class Clock;
class Strand;
}  // namespace shoal
namespace shoal::worker {
class Containers;
class ImageSupply;
}  // namespace shoal::worker

namespace shoal::api {

class Lifecycle;
class OverlayGateways;
struct Parts;
using StreamPtr = std::shared_ptr<rpc::Stream>;

// Ends a call. It may be copied, and must be invoked once, on any thread.
template <typename Response>
class Reply {
 public:
  explicit Reply(std::shared_ptr<rpc::Call> call) : call_(std::move(call)) {}

  rpc::Deadline deadline() const { return call_->deadline; }
  void operator()(Result<Response> result, const std::string& notice = {}) const {
    call_->notice = notice;
    if (!result) return call_->done(result.error());
    rpc::response_of<Response>(*call_) = std::move(*result);
    call_->done(ok_status());
  }

 private:
  std::shared_ptr<rpc::Call> call_;
};

class Routes {
 public:
  // One of the two is set for a method that has a route.
  struct Route {
    std::function<void(const std::shared_ptr<rpc::Call>&)> unary;
    std::function<void(const StreamPtr&)> stream;
  };

  // serve(const Request&, const Reply<Response>&) must not block. The request lives until the
  // reply.
  template <typename Request, typename Response, typename Serve>
  void add(const rpc::Method<Request, Response>& method, Serve serve) {
    routes_[static_cast<size_t>(method.id)].unary =
        [serve = std::move(serve)](const std::shared_ptr<rpc::Call>& call) {
          serve(rpc::request_of<Request>(*call), Reply<Response>(call));
        };
  }

  // serve(const Request&, const StreamPtr&) must not block.
  template <typename Request, typename Response, typename Serve>
  void add_stream(const rpc::Method<Request, Response>& method, Serve serve) {
    routes_[static_cast<size_t>(method.id)].stream =
        [serve = std::move(serve)](const StreamPtr& stream) {
          serve(rpc::request_of<Request>(*stream), stream);
        };
  }

  const Route& operator[](rpc::MethodId id) const { return routes_[static_cast<size_t>(id)]; }

 private:
  std::array<Route, rpc::kMethods.size()> routes_;
};

// The references outlive the routes.
struct ExternalContext {
  Strand& strand;
  Clock& clock;
  const Parts& parts;
  std::string run_dir;
  const OverlayGateways* gateways = nullptr;
};

// Each function is in the file of its name. The second argument must outlive `routes`.
void add_lifecycle_routes(Routes& routes, Lifecycle& node, const ExternalContext& context);
void add_container_routes(Routes& routes, worker::Containers& runtime);
void add_container_set_routes(Routes& routes, worker::Containers& runtime);
void add_container_control_routes(Routes& routes, worker::Containers& runtime);
void add_external_routes(Routes& routes, const ExternalContext& context);
void add_service_volume_routes(Routes& routes, worker::Containers& runtime,
                               const ExternalContext& context);
void add_detach_route(Routes& routes, worker::Containers& runtime, rpc::Handler& cluster);
void add_stream_routes(Routes& routes, worker::Containers& runtime);
void add_copy_routes(Routes& routes, worker::Containers& runtime);
void add_image_routes(Routes& routes, worker::Containers& runtime, worker::ImageSupply& supply);
void add_archive_routes(Routes& routes, worker::Containers& runtime);
void add_pull_routes(Routes& routes, worker::Containers& runtime);
void add_describe_image_route(Routes& routes, worker::Containers& runtime);
// These routes are composed of other calls to `backend`.
void add_resource_routes(Routes& routes, rpc::Handler& backend);
// `fixed` holds the facts that never change while the daemon runs, as describe_runtime() gives
// them.
void add_system_routes(Routes& routes, rpc::Handler& backend, resources::SystemDescription fixed);
resources::SystemDescription describe_runtime(const worker::Containers& runtime);

}  // namespace shoal::api
