#include "model/spec/service_defaults.h"

#include "model/wire/service_wire.h"

namespace shoal {

void apply_service_defaults(services::ServiceSpec& spec) {
  const services::ServiceSpec defaults = manager::wire::to_wire(manager::ServiceSpec());
  if (!spec.has_update()) *spec.mutable_update() = defaults.update();
  if (!spec.has_rollback()) *spec.mutable_rollback() = defaults.rollback();
  if (!spec.task().has_restart()) {
    *spec.mutable_task()->mutable_restart() = defaults.task().restart();
  }
}

services::ServiceSpec default_service_spec(services::Mode mode) {
  services::ServiceSpec spec;
  spec.set_mode(mode);
  const bool global = mode == services::GLOBAL || mode == services::GLOBAL_JOB;
  if (!global) spec.set_replicas(manager::ServiceSpec().replicas);
  apply_service_defaults(spec);
  return spec;
}

}  // namespace shoal
