// Translates health warnings to and from proto/common.proto.
#pragma once

#include <vector>

#include "base/types/health_warning.h"
#include "proto/common.pb.h"

namespace shoal::manager::wire {

inline common::HealthWarning to_wire(const HealthWarning& warning) {
  common::HealthWarning out;
  out.set_code(warning.code.name());
  out.set_cause(warning.cause);
  out.set_remedy(warning.remedy);
  return out;
}

inline std::vector<HealthWarning> from_wire(
    const google::protobuf::RepeatedPtrField<common::HealthWarning>& warnings) {
  std::vector<HealthWarning> out;
  for (const common::HealthWarning& warning : warnings) {
    out.push_back({WarningCode::received(warning.code()), warning.cause(), warning.remedy()});
  }
  return out;
}

}  // namespace shoal::manager::wire
