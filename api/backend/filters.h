// Filters select objects from a list. docs/reference/filters.md documents the keys.
//
// An object must match every key. The table of each kind says whether it must match any or all of
// the values that are given for one key. Each function returns kInvalidArgument for an unknown key,
// a bad value, conflicting values, or more than kMaxFilters filters.
#pragma once

#include <functional>
#include <string_view>

#include "base/types/result.h"
#include "base/types/time.h"
#include "proto/resources.pb.h"

namespace shoal::api {

// Filters run on the strand, so their number bounds how long a list can delay other work.
inline constexpr int kMaxFilters = 1024;

using Filters = google::protobuf::RepeatedPtrField<resources::Filter>;
template <typename T>
using Predicate = std::function<bool(const T&)>;

bool has_filter(const Filters& filters, std::string_view key);

struct NetworkWithUse {
  const common::Network& network;
  bool used = false;  // it has an endpoint; only the "dangling" filter reads this
};

// `now` is the time that a duration in "until" is subtracted from.
Result<Predicate<NetworkWithUse>> network_filter(const Filters& filters, WallTime now);
Result<Predicate<control::ServiceState>> service_filter(const Filters& filters);
Result<Predicate<control::ListedTask>> task_filter(const Filters& filters);
Result<Predicate<services::File>> file_filter(const Filters& filters);
// The caller first replaces the value of "before" and "since" with the time at which that container
// was created, in nanoseconds, and the value of "ancestor" with that image's ID.
Result<Predicate<containers::Container>> container_filter(const Filters& filters);
Result<Predicate<containers::Container>> container_prune_filter(const Filters& filters,
                                                                WallTime now);
Result<Predicate<containers::Volume>> volume_filter(const Filters& filters);
Result<Predicate<common::Node>> node_filter(const Filters& filters);
Result<Predicate<containers::Image>> image_filter(const Filters& filters);

// Returns whether the network is one of those that every host has from the start.
bool is_builtin(const common::Network& network);

}  // namespace shoal::api
