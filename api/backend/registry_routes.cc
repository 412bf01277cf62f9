#include "api/backend/registry_routes.h"

#include "api/backend/parts.h"
#include "base/types/format.h"
#include "base/types/strings.h"
#include "containers/engine/containers.h"
#include "containers/images/registry_reader.h"
#include "model/registry.h"
#include "model/wire/registry_auth.h"
#include "worker/supply/image_supply.h"

namespace shoal::api {
namespace {

constexpr Duration kLoginTimeout = std::chrono::seconds(30);

Result<containers::LoginResponse> check_registry_login(worker::Images& images,
                                                       const containers::RegistryAuth& auth) {
  if (auth.identity_token().empty() && (auth.username().empty() || auth.password().empty())) {
    return invalid_argument("a login needs a username and a password, or an identity token");
  }
  const worker::RegistryAccess access{
      .auth = auth, .timeout = kLoginTimeout, .stop = images.stop_token()};
  SHOAL_TRY(images.registries().check_login(manager::server_registry(auth.server()), access));
  return containers::LoginResponse();
}

Result<ImagePin> pin_from_registry(worker::Images& images, const std::string& image,
                                   const ServiceImagePorts::Credentials& credentials,
                                   Duration timeout) {
  worker::RegistryAccess access{.timeout = timeout, .stop = images.stop_token()};
  if (credentials) access.auth = manager::wire::to_registry_auth(*credentials);
  if (const auto local = images.find(image)) {
    // A registry may have an unrelated image of the same name as one that a user loaded. With
    // credentials, the user has said that the registry is meant.
    if (!local->pulled_by && !credentials) return ImagePin();
    access.insecure = local->pulled_by && local->pulled_by->insecure();
  }
  const worker::ResolvedImage resolved =
      SHOAL_TRY(worker::resolve_image(images.registries(), image, access));
  ImagePin pin{resolved.digest, {}};
  for (const worker::ImagePlatform& platform : resolved.platforms) {
    // An image that does not name its platform may run on any node.
    if (platform.os.empty() || platform.architecture.empty()) return ImagePin{resolved.digest, {}};
    pin.platforms.push_back(platform.os + "/" + platform.architecture +
                            (platform.variant.empty() ? "" : "/" + platform.variant));
  }
  return pin;
}

Result<ImagePin> pin_service_image(worker::ImageSupply& supply, const std::string& image,
                                   const ServiceImagePorts::Credentials& credentials,
                                   const ImagePin& earlier, Duration timeout) {
  const auto tagged = supply.find_tag_to_pin(image);
  // The registry's image of that name may be a stranger's.
  if (!tagged && !credentials && !earlier.id.empty()) {
    return not_found(
        format("no reachable manager has the tag {}, so build, load or pull it", image));
  }
  if (!tagged || tagged->registry_tag()) {
    return pin_from_registry(supply.images(), image, credentials, timeout);
  }
  if (credentials) {
    Result<ImagePin> pin = pin_from_registry(supply.images(), image, credentials, timeout);
    if (pin || !earlier.digest.empty()) return pin;
  }
  ImagePin pin{"", {}, tagged->id()};
  if (const auto platform = platform_to_pin(*tagged)) {
    pin.platforms.push_back(format("{}/{}", platform->os(), platform->architecture()));
  }
  return pin;
}

}  // namespace

std::optional<images::ResolvedImage::Platform> platform_to_pin(const supply::Offer& offer) {
  const auto parts = split(offer.platform(), '/');
  if (parts.size() < 2 || parts[0].empty() || parts[1].empty()) return std::nullopt;
  images::ResolvedImage::Platform platform;
  platform.set_os(std::string(parts[0]));
  platform.set_architecture(std::string(parts[1]));
  return platform;
}

void add_registry_routes(Routes& routes, worker::Containers& runtime) {
  routes.add(rpc::kLogin, [&runtime](const auto& request, const auto& reply) {
    const auto job = [&runtime, &request, reply] {
      reply(check_registry_login(runtime.images(), request.auth()));
    };
    if (!runtime.crew().post(job)) reply(stopping_error());
  });
}

void resolve_service_image(worker::Containers& runtime, worker::ImageSupply& supply,
                           const std::string& image,
                           const ServiceImagePorts::Credentials& credentials,
                           const ImagePin& earlier, Duration timeout,
                           const std::function<void(Result<ImagePin>)>& done) {
  const auto job = [&supply, image, credentials, earlier, timeout, done] {
    done(pin_service_image(supply, image, credentials, earlier, timeout));
  };
  if (!runtime.crew().post(job)) done(stopping_error());
}

}  // namespace shoal::api
