#include "vxlan/filter/client_lots.h"

#include <map>
#include <utility>

namespace shoal::vxlan {
namespace {

// The last steps of splitmix64: each bit of the result depends on all of `value`.
uint64_t mix(uint64_t value) {
  value += 0x9e3779b97f4a7c15;
  value = (value ^ (value >> 30)) * 0xbf58476d1ce4e5b9;
  value = (value ^ (value >> 27)) * 0x94d049bb133111eb;
  return value ^ (value >> 31);
}

using Weighed = std::vector<std::pair<uint64_t, Ip>>;

Weighed weigh(std::span<const Ip> backends) {
  Weighed out;
  out.reserve(backends.size());
  std::map<Ip, uint64_t> shares;  // so far
  for (const Ip& backend : backends) {
    uint64_t number = shares[backend]++ << 8;  // above the address's first byte
    for (const uint8_t byte : backend.bytes()) number = mix(number ^ byte);
    out.emplace_back(number, backend);
  }
  return out;
}

Ip heaviest(uint64_t client, const Weighed& backends) {
  const std::pair<uint64_t, Ip>* best = nullptr;
  uint64_t most = 0;
  for (const auto& backend : backends) {
    const uint64_t weight = mix(backend.first ^ client);
    if (best != nullptr && weight <= most) continue;
    best = &backend;
    most = weight;
  }
  return best->second;
}

}  // namespace

Ip backend_of(uint64_t client, std::span<const Ip> backends) {
  return heaviest(mix(client), weigh(backends));
}

std::vector<Ip> client_lots(size_t lots, std::span<const Ip> backends) {
  std::vector<Ip> out;
  if (backends.empty()) return out;
  const Weighed weighed = weigh(backends);
  out.reserve(lots);
  for (size_t lot = 0; lot < lots; ++lot) out.push_back(heaviest(mix(lot), weighed));
  return out;
}

}  // namespace shoal::vxlan
