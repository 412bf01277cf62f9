// The log drivers and their options, with Docker's names and rules.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "base/types/result.h"
#include "proto/containers.pb.h"

namespace shoal {

using LogOptions = std::map<std::string, std::string>;

// The drivers that send the lines to a collector: fluentd, gelf, journald and syslog.
bool is_collector_driver(std::string_view name);
// The drivers of Docker that only a stored spec may have. The log then stays on the host.
bool is_ignored_log_driver(std::string_view name);
// Returns kInvalidArgument if Docker has no such driver without plugins. An empty name is valid.
Status check_log_driver(const std::string& name);

// The options max-size, max-file and tag have fields of their own, which 0.2.0 applies too. Returns
// false for any other option.
Result<bool> set_typed_log_option(const std::string& key, const std::string& text,
                                  containers::ContainerSpec& spec);
// Returns all options, as the client sent them if the spec has that text.
LogOptions log_options_of(const containers::ContainerSpec& spec);

// Checks the options of a driver, and returns them with decimal numbers in place of switches,
// sizes, durations (in milliseconds) and syslog facilities. For a collector, the result also has:
//
//     transport   udp, tcp, tls or unix
//     host, port  For unix, the host is the socket's path.
//     address     for messages
//
// An empty `driver` stands for a node's default, so the options of every driver are valid.
Result<LogOptions> decode_log_options(const std::string& driver, const LogOptions& options);

// Refuses the values that decode_log_options() accepts only because a stored spec may have them.
Status check_new_log_options(const LogOptions& options);

// Returns a phrase for what 0.2.0 ignores, such as "log driver syslog", or an empty string.
std::string log_setting_since_0_3(const std::string& driver, const LogOptions& options);

}  // namespace shoal
