#include "vxlan/filter/client_lots.h"

#include <algorithm>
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

// Returns the highest weight and its backend.
std::pair<uint64_t, Ip> heaviest(uint64_t client, const Weighed& backends) {
  const std::pair<uint64_t, Ip>* best = nullptr;
  uint64_t most = 0;
  for (const auto& backend : backends) {
    const uint64_t weight = mix(backend.first ^ client);
    if (best != nullptr && weight <= most) continue;
    best = &backend;
    most = weight;
  }
  return {most, best->second};
}

}  // namespace

Ip backend_of(uint64_t client, std::span<const Ip> backends) {
  return heaviest(mix(client), weigh(backends)).second;
}

std::vector<Ip> client_lots(size_t lots, std::span<const Ip> backends) {
  std::vector<Ip> out;
  if (backends.empty()) return out;
  const Weighed weighed = weigh(backends);
  out.reserve(lots);
  for (size_t lot = 0; lot < lots; ++lot) out.push_back(heaviest(mix(lot), weighed).second);
  return out;
}

std::vector<std::pair<uint32_t, Ip>> moved_lots(std::span<const Ip> lots,
                                                std::span<const Ip> backends,
                                                const std::set<Ip>& changed) {
  const Weighed all = weigh(backends);
  Weighed challengers;
  std::map<Ip, Weighed> unchanged;
  for (const auto& share : all) {
    (changed.contains(share.second) ? challengers : unchanged[share.second]).push_back(share);
  }
  std::vector<std::pair<uint32_t, Ip>> moved;
  for (uint32_t lot = 0; lot < lots.size(); ++lot) {
    const uint64_t client = mix(lot);
    const auto holder = unchanged.find(lots[lot]);
    auto best = heaviest(client, holder == unchanged.end() ? all : holder->second);
    if (!challengers.empty()) best = std::max(best, heaviest(client, challengers));
    if (best.second != lots[lot]) moved.emplace_back(lot, best.second);
  }
  return moved;
}

}  // namespace shoal::vxlan
