// Reads the parts of a container's settings that several routes share.
//
// A value that is malformed, or that Shoal must refuse, is recorded with JsonInput::reject(), so
// the caller checks status() once. Members that these functions do not know stay unread, and
// warn_of_unread() reports them. The backend validates the resulting messages.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "api/docker/json_input.h"
#include "proto/containers.pb.h"

namespace shoal::api::docker {

// Reads a HealthConfig.
void read_health(const JsonInput& in, containers::Health& out);
// Appends an array of Mount objects, as in HostConfig.Mounts and a service's ContainerSpec.Mounts.
void read_mounts(const JsonInput& in, containers::ContainerSpec& out);
// Appends an array of {Name, Soft, Hard}.
void read_ulimits(const JsonInput& in, containers::ContainerSpec& out);
// Returns whether Docker has a log driver of this name without plugins. Empty is the default.
bool is_log_driver(std::string_view name);
// Reads LogConfig's Type and Config, or a service's LogDriver Name and Options.
void read_log_config(const JsonInput& driver, const JsonInput& options,
                     containers::ContainerSpec& out, std::vector<std::string>& warnings);
// Reads an EndpointSettings object. Its operational fields, such as IPAddress, are ignored as in
// Docker, because clients send back what `inspect` returned.
void read_endpoint(const JsonInput& in, common::EndpointSpec& out);
// Reads the memory, CPU and PID limits of a HostConfig or of an update. A field of `out` changes
// only if its member is not zero, but a PidsLimit of zero or less sets -1, which means unlimited.
void read_resources(const JsonInput& in, containers::Resources& out);
// Reads {Name, MaximumRetryCount}.
void read_restart_policy(const JsonInput& in, containers::RestartPolicy& out);

// Appends a warning for each member of `in` that has a value and was not read.
void warn_of_unread(const JsonInput& in, std::vector<std::string>& warnings);

}  // namespace shoal::api::docker
