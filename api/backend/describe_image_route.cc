// The route of DescribeImage. It runs on the runtime's thread pool because it blocks.
#include "api/backend/parts.h"
#include "api/backend/routes.h"
#include "base/types/strings.h"
#include "containers/engine/containers.h"
#include "proto/resources.pb.h"

namespace shoal::api {
namespace {

void describe_health(const worker::ImageHealth& health, containers::Health& out) {
  out.set_none(health.test.front() == "NONE");
  out.set_shell(health.test.front() == "CMD-SHELL");
  out.mutable_test()->Assign(health.test.begin() + 1, health.test.end());
  out.set_interval(health.interval);
  out.set_timeout(health.timeout);
  out.set_start_period(health.start_period);
  out.set_start_interval(health.start_interval);
  out.set_retries(health.retries);
}

Result<resources::ImageDescription> describe_image(worker::Images& images,
                                                   const std::string& reference) {
  const worker::Images::Found found = SHOAL_TRY(images.find(reference));
  const worker::ImageConfig& config = *found.config;
  resources::ImageDescription out;
  *out.mutable_image() = found.image;
  // The platform is OS/ARCHITECTURE[/VARIANT], or empty if it was not recorded.
  const std::vector<std::string_view> platform = split(found.image.platform(), '/');
  out.set_os(std::string(platform[0]));
  if (platform.size() > 1) out.set_architecture(std::string(platform[1]));
  for (containers::Image& name : SHOAL_TRY(images.list())) {
    if (name.id() == found.image.id()) *out.add_names() = std::move(name);
  }
  out.mutable_layers()->Assign(config.diff_ids.begin(), config.diff_ids.end());
  out.mutable_entrypoint()->Assign(config.entrypoint.begin(), config.entrypoint.end());
  out.mutable_command()->Assign(config.command.begin(), config.command.end());
  out.mutable_env()->Assign(config.env.begin(), config.env.end());
  out.set_working_dir(config.working_dir);
  out.set_user(config.user);
  out.set_stop_signal(config.stop_signal);
  out.mutable_exposed_ports()->Assign(config.exposed.begin(), config.exposed.end());
  out.mutable_volumes()->Assign(config.volumes.begin(), config.volumes.end());
  out.mutable_labels()->insert(config.labels.begin(), config.labels.end());
  if (!config.health.test.empty()) describe_health(config.health, *out.mutable_health());
  return out;
}

}  // namespace

void add_describe_image_route(Routes& routes, worker::Containers& runtime) {
  routes.add(rpc::kDescribeImage, [&runtime](const auto& request, const auto& reply) {
    const auto job = [&runtime, &request, reply] {
      reply(describe_image(runtime.images(), request.image()));
    };
    if (!runtime.crew().post(job)) reply(stopping_error());
  });
}

}  // namespace shoal::api
