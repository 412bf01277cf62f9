#include "cli/client/services/service_spec.h"

#include "model/settings/service_spec.h"

namespace shoal::cli {

Result<settings::Warnings> apply_flags(const ServiceFlags& flags, services::ServiceSpec& spec) {
  services::TaskSpec& task = *spec.mutable_task();
  if (!flags.image.empty()) {
    task.set_image(flags.image);
    task.clear_image_digest();
    task.clear_image_id();
    task.mutable_placement()->clear_platforms();
  }
  containers::ContainerSpec container = SHOAL_TRY(settings::container_of(task));
  // An empty section and a missing one must not count as different revisions.
  container.mutable_names();
  container.mutable_resources();
  container.mutable_health();
  const std::string before = settings::deterministic_bytes(container);
  if (flags.args) container.mutable_command()->Assign(flags.args->begin(), flags.args->end());
  settings::Warnings warnings;
  SHOAL_TRY(settings::apply_service_flags(flags.typed, spec, container, warnings));
  std::string bytes = settings::deterministic_bytes(container);
  if (bytes != before) task.set_container(std::move(bytes));
  return warnings;
}

}  // namespace shoal::cli
