#include "vxlan/filter/ingress_element.h"

#include <cstring>

namespace shoal::vxlan {
namespace {

Bytes own_order(const void* value, size_t size) {
  const auto* const bytes = static_cast<const uint8_t*>(value);
  return {bytes, bytes + size};
}

}  // namespace

TextFields& TextFields::add(Bytes field, const std::string& text) {
  fields_.push_back(std::move(field));
  text_ += (text_.empty() ? "" : " . ") + text;
  return *this;
}

TextFields& TextFields::protocol(uint8_t number) { return add({number}, std::to_string(number)); }

TextFields& TextFields::port(uint16_t number) {
  return add({static_cast<uint8_t>(number >> 8), static_cast<uint8_t>(number)},
             std::to_string(number));
}

TextFields& TextFields::ip(const Ip& address) {
  return add({address.bytes().begin(), address.bytes().end()}, address.str());
}

TextFields& TextFields::mac(const Mac& address) {
  return add({address.bytes().begin(), address.bytes().end()}, address.str());
}

TextFields& TextFields::mark(uint32_t value) {
  return add(own_order(&value, sizeof value), std::to_string(value));
}

TextFields& TextFields::zone(uint16_t value) {
  return add(own_order(&value, sizeof value), std::to_string(value));
}

Bytes TextFields::bytes() const {
  if (fields_.size() == 1) return fields_.front();
  Bytes out;
  for (const Bytes& field : fields_) {
    out.insert(out.end(), field.begin(), field.end());
    while (out.size() % 4 != 0) out.push_back(0);
  }
  return out;
}

IngressElement IngressElement::make(std::string_view map, const TextFields& key,
                                    const TextFields& value) {
  return {{map, key.bytes(), {}, value.bytes()},
          key.text() + (value.text().empty() ? "" : " : " + value.text())};
}

std::string elements_text(std::string_view map, std::span<const IngressElement> elements) {
  std::string list;
  for (const IngressElement& each : elements) {
    if (each.element.map == map) list += (list.empty() ? "" : ", ") + each.text;
  }
  return list.empty() ? list : "    elements = { " + list + " }\n";
}

}  // namespace shoal::vxlan
