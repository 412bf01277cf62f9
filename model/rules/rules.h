// What may be written in a spec, without knowing any other object: names, aliases, labels, options.
//
// Checked by the front doors' control before a command is proposed, and by apply again. Each
// refusal is kInvalidArgument with the rule in it.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/types/result.h"
#include "model/objects.h"

namespace shoal::manager {

inline constexpr size_t kMaxNameLength = 63;    // one DNS label (RFC 1035, 2.3.4)
inline constexpr size_t kMaxAliasLength = 253;  // one DNS name without its root
inline constexpr size_t kMaxAliases = 32;       // each is gossiped to every node of the network
inline constexpr size_t kMaxLabels = 128;
inline constexpr size_t kMaxTextLength = 4096;  // of a label or option, key and value each
inline constexpr size_t kMaxLabelsSize = 64
                                         << 10;  // of one object together: it travels in one entry

inline constexpr std::string_view kVniOption = "com.docker.network.driver.overlay.vxlanid_list";

// What came from outside, fit to stand in a message: bounded, without control characters or quotes.
std::string printable(std::string_view text);

// As DNS compares names: letters A to Z in lower case (RFC 4343).
std::string folded(std::string_view name);

// `noun`: "network" or "endpoint".
Status check_name(std::string_view noun, std::string_view name);
// An endpoint's name may be longer than other names (model/container/long_names.h).
Status check_endpoint_name(std::string_view name);
// A rule list of a service's policy may exceed the limits of other labels, up to kMaxPolicyText.
bool is_long_policy_label(std::string_view key, std::string_view value);
Status check_labels(std::string_view noun, const Labels& labels);

// Name (reserved ones too), driver name's form, flags that exclude each other, subnets, options,
// labels.
Status check_network_spec(const NetworkSpec& spec);
Status check_endpoint_spec(const EndpointSpec& spec);
// Returns the refusal of a standalone endpoint on a network that is not attachable.
Error not_attachable_error(const NetworkSpec& spec);

// A node is down after three of them: below the least one a busy host would be, beyond the most its
// tasks would be missed for minutes.
inline constexpr Duration kLeastHeartbeat = std::chrono::milliseconds(100);
inline constexpr Duration kMostHeartbeat = std::chrono::seconds(60);
Status check_heartbeat(Duration period);

// The VNI the options ask for, if any.
Result<std::optional<Vni>> requested_vni(const NetworkSpec& spec);

}  // namespace shoal::manager
