#include "vxlan/filter/nft_table.h"

#include <algorithm>
#include <array>
#include <bit>

namespace shoal::vxlan {

std::string TableId::str() const {
  const char* prefix = "inet ";
  if (family == TableFamily::kIp) prefix = "ip ";
  if (family == TableFamily::kIp6) prefix = "ip6 ";
  if (family == TableFamily::kNetdev) prefix = "netdev ";
  if (family == TableFamily::kBridge) prefix = "bridge ";
  return prefix + std::string(name);
}

Fields& Fields::add(ByteView field) {
  const bool several = !bytes_.empty();
  const auto pad = [&] {
    if (several) bytes_.resize((bytes_.size() + 3) / 4 * 4);
  };
  pad();
  bytes_.insert(bytes_.end(), field.begin(), field.end());
  pad();
  return *this;
}

Fields& Fields::protocol(uint8_t number) { return add({&number, 1}); }

Fields& Fields::port(uint16_t number) {
  return add(std::array{static_cast<uint8_t>(number >> 8), static_cast<uint8_t>(number)});
}

Fields& Fields::ip(const Ip& address) { return add(address.bytes()); }
Fields& Fields::mac(const Mac& address) { return add(address.bytes()); }

Fields& Fields::ifname(std::string_view name) {
  std::array<uint8_t, 16> padded{};  // IFNAMSIZ
  std::copy_n(name.begin(), std::min(name.size(), padded.size()), padded.begin());
  return add(padded);
}

Fields& Fields::mark(uint32_t value) { return add(std::bit_cast<std::array<uint8_t, 4>>(value)); }
Fields& Fields::zone(uint16_t value) { return add(std::bit_cast<std::array<uint8_t, 2>>(value)); }

void nft::Set::add(const Fields& element, const Fields& mapped) {
  elements.push_back(MapElement::make({}, element, mapped));
}

void nft::Set::add_interval(const Fields& first, const Fields& last, const Fields& mapped) {
  elements.push_back({{}, first.bytes(), last.bytes(), mapped.bytes()});
}

void nft::Set::add_own(std::span<const MapElement> all) {
  for (const MapElement& element : all) {
    if (element.map == name) elements.push_back(element);
  }
}

}  // namespace shoal::vxlan
