// The codecs of the rows of service_table.h that are not plain values. Secrets and configs are in
// file_uses.h, and ports are in service_ports.h.
#pragma once

#include <string_view>

#include "model/settings/setting.h"
#include "proto/services.pb.h"

namespace shoal::settings {

extern const Codec kServiceImage;
extern const Codec kPreferences;
extern const Codec kPlatforms;
// While this codec works, a predefined network is an entry of task.networks like any other.
extern const Codec kNetworkUses;
extern const Codec kForceUpdate;
extern const Codec kServiceMode;
extern const Codec kReplicas;
extern const Codec kParallelism;
extern const Codec kFailureAction;
extern const Codec kEndpointMode;

// These store nothing. JSON gets a warning, so that a stack file still deploys, and comes back from
// inspect. A flag is refused.
extern const Codec kWindowsOnly;
extern const Codec kOldNetworks;
// It refuses every runtime but containers.
extern const Codec kTaskRuntime;

inline bool is_job(const services::ServiceSpec& spec) {
  return spec.mode() == services::REPLICATED_JOB || spec.mode() == services::GLOBAL_JOB;
}

inline bool is_predefined_network(std::string_view name) {
  return name == "host" || name == "none" || name == "bridge";
}

// These return the root message of the service table.
inline services::ServiceSpec& service_in(Message& root) {
  return static_cast<services::ServiceSpec&>(root);
}
inline const services::ServiceSpec& service_in(const Message& root) {
  return static_cast<const services::ServiceSpec&>(root);
}

// Marks the value as read. It still comes back from inspect.
void warn_of_ignored(const JsonInput& in, std::string_view why, Warnings& warnings);

}  // namespace shoal::settings
