#include "api/backend/service_routes.h"

#include <algorithm>

#include "base/types/format.h"
#include "model/container/image_name.h"
#include "model/registry.h"
#include "model/wire/registry_wire.h"
#include "proto/control.pb.h"

namespace shoal::api {
namespace {

using Credentials = ServiceImagePorts::Credentials;

// A registry that does not answer delays the command by this much.
constexpr Duration kResolveTimeout = std::chrono::seconds(8);

// The managers get at least half of the caller's time.
Duration resolve_timeout(rpc::Deadline deadline) {
  const auto left = deadline - std::chrono::system_clock::now();
  return std::clamp<Duration>(left / 2, Duration::zero(), kResolveTimeout);
}

// An image id names a local image, although it is also a valid repository name.
bool names_a_repository(const std::string& image) {
  constexpr size_t kShortIdDigits = 12;
  const bool is_hex = image.find_first_not_of("0123456789abcdef") == std::string::npos;
  const bool is_id = image.starts_with("sha256:") || (is_hex && image.size() >= kShortIdDigits);
  return !is_id && whole_image_name(image).ok();
}

void set_pin(const ImagePin& pin, services::TaskSpec& task) {
  task.set_image_digest(pin.digest);
  task.set_image_id(pin.id);
  task.mutable_placement()->mutable_platforms()->Assign(pin.platforms.begin(), pin.platforms.end());
}

ImagePin pin_of(const services::TaskSpec& task) {
  const auto& platforms = task.placement().platforms();
  return {task.image_digest(), {platforms.begin(), platforms.end()}, task.image_id()};
}

// A client builds an update from the stored spec, so a new image arrives with the old image's pin.
void drop_stale_pin(const services::TaskSpec& stored, services::TaskSpec& task) {
  if (task.image() == stored.image()) return;
  if (task.image_digest() == stored.image_digest()) task.clear_image_digest();
  if (task.image_id() == stored.image_id()) task.clear_image_id();
  if (pin_of(task).platforms == pin_of(stored).platforms) {
    task.mutable_placement()->clear_platforms();
  }
}

// One create or update. Each step starts the next, and the pending callback keeps the object alive.
template <typename Request, typename Response>
class ServiceWrite : public std::enable_shared_from_this<ServiceWrite<Request, Response>> {
 public:
  ServiceWrite(rpc::Handler& cluster, ServiceImagePorts ports,
               rpc::Method<Request, Response> method, Request request, Reply<Response> reply)
      : cluster_(cluster),
        ports_(std::move(ports)),
        method_(method),
        request_(std::move(request)),
        reply_(std::move(reply)) {}

  void create() { prepare(may_resolve()); }

  void update() {
    const bool keeps_pin = pinned_by_client() && task().image_id().empty();
    if (request_.rollback() || keeps_pin) return prepare(false);
    control::InspectServiceRequest inspect;
    inspect.set_service(request_.service());
    cluster_.call(rpc::kInspectService, std::move(inspect), reply_.deadline(),
                  [self = this->shared_from_this()](const auto& found, const std::string&) {
                    if (!found) return self->reply_(found.error());
                    self->compare_with(found->service().service());
                  });
  }

 private:
  services::TaskSpec& task() { return *request_.mutable_spec()->mutable_task(); }
  bool pinned_by_client() const {
    return request_.resolve_image() == control::RESOLVE_IMAGE_BY_CLIENT;
  }
  bool may_resolve() const {
    return request_.resolve_image() != control::RESOLVE_IMAGE_NEVER && !pinned_by_client();
  }

  void compare_with(const services::Service& service) {
    const services::TaskSpec& stored = service.spec().task();
    service_ = manager::ServiceId(service.id());
    const bool same_image = task().image() == stored.image();
    if (same_image) earlier_pin_ = pin_of(stored);
    // The nodes of a service that is not pinned look for the tag themselves when it is forced.
    const bool forced = task().force() > stored.force() &&
                        !(stored.image_digest().empty() && stored.image_id().empty());
    // Docker's client does not see a pin to an ID, and expects --force to release a rebuilt tag.
    if (pinned_by_client()) return prepare(forced && task().image_id() == earlier_pin_.id);
    drop_stale_pin(stored, task());
    prepare(request_.resolve_image() == control::RESOLVE_IMAGE_ALWAYS ||
            (may_resolve() && (!same_image || forced)));
  }

  void prepare(bool resolve) {
    resolve = resolve && names_a_repository(task().image());
    if (pinned_by_client() && request_.has_registry_credentials() &&
        request_.registry_credentials().registry().empty()) {
      request_.mutable_registry_credentials()->set_registry(
          manager::image_registry(task().image()));
    }
    if (!resolve) return submit();
    const auto given = manager::wire::credentials_in(request_);
    if (!given) return reply_(given.error());
    if (*given || service_.empty()) return ask_registry(*given);
    ports_.stored_credentials(service_, task().image(),
                              [self = this->shared_from_this()](const Credentials& stored) {
                                self->ask_registry(stored);
                              });
  }

  void ask_registry(Credentials credentials) {
    // The managers refuse credentials for another registry. This one must not see them.
    const std::string registry = manager::image_registry(task().image());
    if (credentials && manager::server_registry(credentials->registry) != registry) return submit();
    ports_.resolve(task().image(), credentials, earlier_pin_, resolve_timeout(reply_.deadline()),
                   [self = this->shared_from_this()](Result<ImagePin> pin) {
                     self->take_pin(std::move(pin));
                     self->submit();
                   });
  }

  void take_pin(Result<ImagePin> pin) {
    const std::string image = task().image();
    const bool names_digest = image.find('@') != std::string::npos;
    if (pin) {
      if (names_digest) pin->digest.clear();
      return set_pin(*pin, task());
    }
    set_pin(earlier_pin_, task());
    if (names_digest) return;
    if (!earlier_pin_.id.empty()) {
      return warnings_.push_back(format("the service stays pinned to the image {}: {}",
                                        earlier_pin_.id, pin.error().message));
    }
    std::string warning = "image " + image +
                          " could not be accessed on a registry to record its digest (" +
                          pin.error().message + "). ";
    warning += earlier_pin_.digest.empty()
                   ? "Each node will access " + image +
                         " independently, possibly leading to different nodes running different "
                         "versions of the image."
                   : "The service stays pinned to " + earlier_pin_.digest + ".";
    if (pin.error().code == ErrorClass::kUnauthenticated) {
      warning += " Run `shoal login " + manager::image_registry(image) +
                 "`, and then `shoal service update --with-registry-auth --image " + image + "`.";
    }
    warnings_.push_back(std::move(warning));
  }

  void submit() {
    cluster_.call(method_, std::move(request_), reply_.deadline(),
                  [reply = reply_, warnings = std::move(warnings_)](Result<Response> response,
                                                                    const std::string& notice) {
                    if (response)
                      response->mutable_warnings()->Add(warnings.begin(), warnings.end());
                    reply(std::move(response), notice);
                  });
  }

  rpc::Handler& cluster_;
  const ServiceImagePorts ports_;
  const rpc::Method<Request, Response> method_;
  Request request_;
  const Reply<Response> reply_;
  manager::ServiceId service_;  // empty for a new service
  ImagePin earlier_pin_;        // the stored pin, if the update keeps the image
  std::vector<std::string> warnings_;
};

template <typename Request, typename Response>
auto service_write(rpc::Handler& cluster, const ServiceImagePorts& ports,
                   const rpc::Method<Request, Response>& method, const Request& request,
                   const Reply<Response>& reply) {
  return std::make_shared<ServiceWrite<Request, Response>>(cluster, ports, method, request, reply);
}

}  // namespace

void add_service_routes(Routes& routes, rpc::Handler& cluster, const ServiceImagePorts& ports) {
  routes.add(rpc::kCreateService, [&cluster, ports](const auto& request, const auto& reply) {
    service_write(cluster, ports, rpc::kCreateService, request, reply)->create();
  });
  routes.add(rpc::kUpdateService, [&cluster, ports](const auto& request, const auto& reply) {
    service_write(cluster, ports, rpc::kUpdateService, request, reply)->update();
  });
}

}  // namespace shoal::api
