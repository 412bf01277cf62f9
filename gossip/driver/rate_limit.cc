#include "gossip/driver/rate_limit.h"

#include "gossip/wire/hash.h"

namespace shoal::gossip {
namespace {

// After this a bucket is full again, whatever it was.
constexpr std::chrono::seconds kRefill(SourceRateLimit::kBurst / SourceRateLimit::kPerSecond);

}  // namespace

bool SourceRateLimit::admit(const Ip& from, Instant now) {
  Bucket* own = find(from, now);
  return (own != nullptr ? own->limit : shared_).allow(now);
}

SourceRateLimit::Bucket* SourceRateLimit::find(const Ip& from, Instant now) {
  Hash hash;
  hash.add(seed_);
  for (const uint8_t byte : from.bytes()) hash.add(uint64_t{byte});
  const uint64_t start = hash.add(uint64_t{from.is_v4()}).value();
  Bucket* free = nullptr;
  for (size_t i = 0; i < kProbes; ++i) {
    Bucket& bucket = buckets_[(start + i) % kPlaces];
    if (bucket.used && bucket.ip == from) return &bucket;
    if (free == nullptr && (!bucket.used || now - bucket.limit.refilled_at() > kRefill))
      free = &bucket;
  }
  if (free != nullptr) *free = {from, true};
  return free;
}

}  // namespace shoal::gossip
