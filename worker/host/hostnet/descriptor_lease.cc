#include "worker/host/hostnet/descriptor_lease.h"

#include <sys/resource.h>

#include <algorithm>
#include <atomic>

namespace shoal::worker {
namespace {

std::atomic<size_t>& leased_descriptors(DescriptorUse use) {
  static std::atomic<size_t> ports = 0;
  static std::atomic<size_t> relays = 0;
  return use == DescriptorUse::kRelay ? relays : ports;
}

}  // namespace

size_t descriptor_limit() {
  constexpr size_t kUsualLimit = 1024;
  rlimit limit{};
  return getrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur : kUsualLimit;
}

size_t descriptor_share(DescriptorUse use, size_t limit) {
  const size_t relays = limit / 8;
  if (use == DescriptorUse::kRelay) return relays;
  // The daemon keeps this many or an eighth of a large limit, and more than half of a small one.
  constexpr size_t kKept = 6144;
  const size_t others = relays + std::max(kKept, limit / 8);
  const size_t ports = std::max(limit / 4, limit > others ? limit - others : 0);
  return use == DescriptorUse::kPort ? ports : ports - ports / 16;
}

std::optional<DescriptorLease> DescriptorLease::acquire(DescriptorUse use, size_t count) {
  const size_t before = leased_descriptors(use).fetch_add(count);
  DescriptorLease lease(use, count);
  if (before + count > descriptor_share(use, descriptor_limit())) return std::nullopt;
  return lease;
}

DescriptorLease::~DescriptorLease() { leased_descriptors(use_) -= count_; }

}  // namespace shoal::worker
