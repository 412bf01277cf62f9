// Helpers that the readers of configuration values use to report an invalid value. Pure.
#pragma once

#include <string>
#include <string_view>

#include "base/types/result.h"
#include "model/quote.h"
#include "node/config/document.h"

namespace shoal::node {

// Quotes text from the file for an error message.
inline std::string told(std::string_view text) { return quote_input(text); }

// Returns an error that starts with the line of `value`, if it is known, and with `key`.
inline Error wrong(const Value& value, std::string_view key, std::string_view what) {
  const std::string where = value.line == 0 ? "" : "line " + std::to_string(value.line) + ": ";
  return invalid_argument(where + std::string(key) + ": " + std::string(what));
}

// In a daemon.json, an empty string means that the key is not given.
inline bool is_empty_text(const Value& value) {
  const auto* const text = std::get_if<std::string>(&value.held);
  return text != nullptr && text->empty();
}

// Returns the value if it is a T. Otherwise the error says that the value must be `kind`.
template <typename T>
Result<T> as(const Value& value, std::string_view key, std::string_view kind) {
  if (const T* held = std::get_if<T>(&value.held)) return *held;
  return wrong(value, key, "must be " + std::string(kind));
}

}  // namespace shoal::node
