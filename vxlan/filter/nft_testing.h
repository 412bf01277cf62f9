// Helpers for tests that inspect the description of a table.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "vxlan/filter/nft_expressions.h"
#include "vxlan/filter/nft_table.h"

namespace shoal::vxlan::nft {

inline Bytes encoded(const Rule& rule) {
  std::vector<Set> anonymous;
  return encode_expressions(rule, TableFamily::kInet, anonymous);
}

inline std::vector<Bytes> encoded_rules(const Table& table) {
  std::vector<Bytes> out;
  for (const Chain& chain : table.chains) {
    for (const Rule& rule : chain.rules) out.push_back(encoded(rule));
  }
  return out;
}

inline bool has_rule(const Table& table, const Rule& rule) {
  return std::ranges::count(encoded_rules(table), encoded(rule)) > 0;
}

// Returns the elements without the name of their set; none if there is no such set.
inline std::vector<MapElement> elements_in(const Table& table, std::string_view name) {
  const auto set = std::ranges::find(table.sets, name, &Set::name);
  std::vector<MapElement> out = set == table.sets.end() ? std::vector<MapElement>() : set->elements;
  for (MapElement& element : out) element.map = {};
  return out;
}

inline MapElement element(const Fields& key, const Fields& value = {}) {
  return MapElement::make({}, key, value);
}

inline MapElement interval(const Fields& first, const Fields& last, const Fields& value = {}) {
  return {{}, first.bytes(), last.bytes(), value.bytes()};
}

}  // namespace shoal::vxlan::nft
