// Reads the JSON of a plugin's response. A response that is malformed or too large is kDataLoss,
// and one that reports an error is kConflict with the plugin's text. Pure.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "base/codec/json.h"
#include "base/codec/text.h"
#include "base/codec/unicode.h"
#include "containers/plugins/call.h"

namespace shoal::worker::plugin {

inline constexpr size_t kToldText = 256;  // bytes of a plugin's text in an error message
inline constexpr size_t kMaxText = 4096;  // bytes of one string in a response

// Shortens a plugin's text, and replaces its unprintable characters.
inline std::string told(std::string_view text) {
  return printable_text(text, kToldText) + (text.size() > kToldText ? "..." : "");
}

inline Error wrong(const std::string& what) { return data_loss("invalid response: " + what); }

// Go's JSON decoder ignores the case of keys, so plugins get away with "err" or "PoolId".
inline const boost::json::value* field(const boost::json::object& object, std::string_view key) {
  if (object.contains(key)) return find_json(object, key);
  for (const auto& entry : object) {
    const std::string_view name(entry.key().data(), entry.key().size());
    if (equal_ignoring_case(name, key)) return find_json(object, name);
  }
  return nullptr;
}

// The fields of a response that reports no error.
class Answer {
 public:
  static Result<Answer> parse(std::string_view text, size_t max_bytes = kMaxAnswer) {
    if (text.size() > max_bytes) return wrong("too large");
    // Go's writers end with a line's end, and some answer nothing to what has no answer.
    while (!text.empty() && static_cast<unsigned char>(text.back()) <= ' ') text.remove_suffix(1);
    if (text.empty()) return Answer(boost::json::object());
    Result<boost::json::value> value = parse_json(text);
    if (!value) return wrong(value.error().message);
    if (value->is_null()) return Answer(boost::json::object());
    if (!value->is_object()) return wrong("expected a JSON object");
    Answer out(std::move(value->get_object()));
    for (const char* key : {"Err", "Error"}) {
      const std::string refusal = SHOAL_TRY(out.text(key));
      if (!refusal.empty()) return conflict("request failed: " + told(refusal));
    }
    return out;
  }

  // Empty when there is none.
  Result<std::string> text(std::string_view key) const { return text_of(object_, key); }
  Result<bool> flag(std::string_view key) const {
    const boost::json::value* const found = field(object_, key);
    if (found == nullptr) return false;
    if (!found->is_bool()) return wrong(std::string(key) + " is not a boolean");
    return found->get_bool();
  }
  // Null when there is none.
  Result<const boost::json::object*> object(std::string_view key) const {
    const boost::json::value* const found = field(object_, key);
    if (found == nullptr || found->is_object()) {
      return found == nullptr ? nullptr : &found->get_object();
    }
    return wrong(std::string(key) + " is not an object");
  }
  Result<const boost::json::array*> list(std::string_view key, size_t most) const {
    const boost::json::value* const found = field(object_, key);
    if (found == nullptr) return nullptr;
    if (!found->is_array()) return wrong(std::string(key) + " is not an array");
    if (found->get_array().size() > most) return wrong(std::string(key) + " is too long");
    return &found->get_array();
  }
  static Result<std::string> text_of(const boost::json::object& object, std::string_view key) {
    const boost::json::value* const found = field(object, key);
    if (found == nullptr) return std::string();
    if (!found->is_string()) return wrong(std::string(key) + " is not a string");
    const boost::json::string& text = found->get_string();
    if (text.size() > kMaxText) return wrong(std::string(key) + " is too long");
    return std::string(text.data(), text.size());
  }

 private:
  explicit Answer(boost::json::object object) : object_(std::move(object)) {}
  boost::json::object object_;
};

}  // namespace shoal::worker::plugin
