// DescriptorLease limits the file descriptors that published ports use, so that the daemon always
// has enough for connections, files and network namespaces. The shares are parts of RLIMIT_NOFILE,
// and apply to the whole process. Thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

namespace shoal::worker {

enum class DescriptorUse : uint8_t {
  kPort,
  // A port of a wide range. It cannot have the last part of the ports' share, so that one range
  // does not cost every later endpoint its reservations.
  kBulkPort,
  kRelay,  // connections to [::1]
};

// Returns the soft limit of open files.
size_t descriptor_limit();
// Returns how many descriptors a use may have under that limit.
size_t descriptor_share(DescriptorUse use, size_t limit);

class DescriptorLease {
 public:
  // Returns nothing if the share has no room for `count` more descriptors.
  static std::optional<DescriptorLease> acquire(DescriptorUse use, size_t count = 1);

  DescriptorLease(DescriptorLease&& other) noexcept
      : use_(other.use_), count_(std::exchange(other.count_, 0)) {}
  DescriptorLease& operator=(DescriptorLease&& other) noexcept {
    std::swap(use_, other.use_);
    std::swap(count_, other.count_);
    return *this;
  }
  ~DescriptorLease();

 private:
  DescriptorLease(DescriptorUse use, size_t count) : use_(use), count_(count) {}

  DescriptorUse use_;
  size_t count_;
};

}  // namespace shoal::worker
