// IngressElement: an element of a map or set of the ingress' tables, both as the kernel has it and
// as nftables writes it: the first to change one among thousands, the second to write a table
// whole. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/ip.h"
#include "vxlan/filter/ports_table.h"

namespace shoal::vxlan {

// One or several fields, in order. Several are padded to four bytes each.
class TextFields {
 public:
  TextFields& protocol(uint8_t number);
  TextFields& port(uint16_t number);
  TextFields& ip(const Ip& address);
  TextFields& mac(const Mac& address);
  // In the kernel's own byte order.
  TextFields& mark(uint32_t value);
  TextFields& zone(uint16_t value);

  Bytes bytes() const;
  const std::string& text() const { return text_; }

 private:
  TextFields& add(Bytes field, const std::string& text);

  std::vector<Bytes> fields_;
  std::string text_;
};

struct IngressElement {
  MapElement element;
  std::string text;  // "6 . 8080 : 1"

  // `map` outlives it. Without a value: of a set.
  static IngressElement make(std::string_view map, const TextFields& key,
                             const TextFields& value = {});

  friend bool operator<(const IngressElement& a, const IngressElement& b) {
    return a.element < b.element;
  }
  friend bool operator==(const IngressElement& a, const IngressElement& b) {
    return a.element == b.element;
  }
};

// "elements = { ... }" of that map, as a line; empty when there are none.
std::string elements_text(std::string_view map, std::span<const IngressElement> elements);

}  // namespace shoal::vxlan
