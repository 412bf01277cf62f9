// Converts the times in containerd's messages.
#pragma once

#include <google/protobuf/timestamp.pb.h>

#include <cstdint>

namespace shoal::worker {

// Returns nanoseconds since 1970. containerd sends a time that is not set as the year 1, which does
// not fit. That and all other times before 1970 become 0.
inline int64_t nanoseconds_of(const google::protobuf::Timestamp& time) {
  constexpr int64_t kSecond = 1'000'000'000;
  if (time.seconds() < 0) return 0;
  if (time.seconds() >= (INT64_MAX - INT32_MAX) / kSecond) return INT64_MAX;
  return time.seconds() * kSecond + time.nanos();
}

}  // namespace shoal::worker
