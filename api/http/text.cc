#include "api/http/text.h"

#include <algorithm>

#include "base/codec/unicode.h"
#include "base/types/number.h"

namespace shoal::api::http {
namespace {

// `docker save` sends one parameter for each image.
constexpr size_t kMaxQueryParameters = 4096;

}  // namespace

std::string_view take_until(std::string_view& text, char separator) {
  const std::string_view first = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(text.size(), first.size() + 1));
  return first;
}

Result<std::string> percent_decode(std::string_view text, bool plus_is_space) {
  std::string out;
  out.reserve(text.size());
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '%') {
      out.push_back(plus_is_space && text[i] == '+' ? ' ' : text[i]);
      continue;
    }
    const std::string_view digits = text.substr(i + 1, 2);
    const auto byte = parse_number<unsigned char>(digits, 16);
    if (!byte || digits.size() != 2) {
      return invalid_argument("invalid URL escape \"%" + excerpt(digits) + "\"");
    }
    out.push_back(static_cast<char>(*byte));
    i += 2;
  }
  if (!is_utf8(out) || out.find('\0') != std::string::npos) {
    return invalid_argument("invalid URL: \"" + excerpt(out) +
                            "\" is not valid UTF-8 or contains a null byte");
  }
  return out;
}

Result<Pairs> parse_query(std::string_view text) {
  Pairs query;
  while (!text.empty()) {
    std::string_view parameter = take_until(text, '&');
    if (parameter.empty()) continue;
    if (query.size() == kMaxQueryParameters) {
      return invalid_argument("invalid URL: the query has more than " +
                              std::to_string(kMaxQueryParameters) + " parameters");
    }
    std::string name = SHOAL_TRY(percent_decode(take_until(parameter, '='), true));
    std::string value = SHOAL_TRY(percent_decode(parameter, true));
    query.emplace_back(std::move(name), std::move(value));
  }
  return query;
}

}  // namespace shoal::api::http
