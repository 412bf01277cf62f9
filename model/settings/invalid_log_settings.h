// Docker and 0.2.0 create a service whose log options are invalid. Its driver and options then stay
// only in the spec's DockerForm, where unapplied_log_setting() finds them for a health warning.
#pragma once

#include <string>
#include <vector>

#include "model/spec/log_config.h"

namespace shoal::settings {

inline void ignore_invalid_log_settings(containers::ContainerSpec& container,
                                        std::vector<std::string>& warnings) {
  const auto decoded = decode_log_options(container.log_driver(), log_options_of(container));
  if (decoded) return;
  warnings.push_back("TaskTemplate.LogDriver is ignored except for max-size, max-file and tag: " +
                     decoded.error().message);
  container.clear_log_driver();
  container.clear_log_options();
}

}  // namespace shoal::settings
