// A container's settings in Docker's JSON, through the table of container_table.h. A client may
// send back what it received to create an equal container.
#pragma once

#include <cstdint>
#include <string>

#include "model/settings/setting.h"
#include "proto/containers.pb.h"

namespace shoal::settings {

// The stop timeout, in seconds, that stands for Docker's -1. It is 136 years.
inline constexpr uint32_t kNoStopTimeout = UINT32_MAX;
uint32_t stop_timeout_of(int64_t seconds);

// Reads the body of POST /containers/create. Returns kInvalidArgument for a malformed body, and for
// a field that Shoal refuses. The daemon validates the resulting message.
Result<containers::ContainerSpec> read_container(const JsonInput& body, Warnings& warnings);
// Returns the members of the container's Config, and its HostConfig as one more member.
Value write_container(const containers::Container& container);

// Appends a warning for each member of `in` that has a value and was not read.
void warn_of_unread(const JsonInput& in, Warnings& warnings);

// Reads an EndpointSettings object. Its operational fields, such as IPAddress, are ignored as in
// Docker, because clients send back what `inspect` returned.
void read_endpoint(const JsonInput& in, common::EndpointSpec& out);
// Returns the endpoint that holds the ports, links and DNS settings of the whole container, or null
// if its network mode has none. A container without a network is put on the default bridge.
common::EndpointSpec* first_endpoint(containers::ContainerSpec& spec);
// Moves the DNS settings and the hostname to that endpoint, once all settings are applied.
void move_names_to_endpoint(containers::ContainerSpec& spec);

// These return single values, for the documents that show them outside Config and HostConfig.
std::string network_mode_text(const containers::ContainerSpec& spec);
// It includes the bindings that PublishAllPorts implies.
Value all_port_bindings(const containers::ContainerSpec& spec);
// Returns the options of a mount as --volume and --tmpfs take them.
std::string short_mount_options(const containers::Mount& mount);
// Returns the Healthcheck of a container, a service or an image, with its zero values.
Value health_value(const containers::Health& health);
// Adds the ports of `mappings` to the object `exposed`, whose keys are like "80/tcp".
void add_exposed_ports(const google::protobuf::RepeatedPtrField<std::string>& mappings,
                       Value& exposed);

}  // namespace shoal::settings
