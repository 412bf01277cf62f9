// The known word that a mistyped one most likely meant. Pure.
#pragma once

#include <span>
#include <string_view>

namespace shoal {

// Of fewest insertions, deletions and substitutions from `tried`; the first of equals. Empty when
// `known` is. Only the first 64 bytes of `tried` count: a longer one is nobody's typing error, and
// measuring it would take its time.
std::string_view nearest(std::string_view tried, std::span<const std::string_view> known);

// Returns whether `tried` is at most two edits away from `known`.
bool resembles(std::string_view tried, std::string_view known);

// Returns the name that resembles `tried`, or else the first that has `tried` after its last
// dot. Returns an empty string if there is no such name.
std::string_view likely_meant(std::string_view tried, std::span<const std::string_view> known);

}  // namespace shoal
