#include "base/types/strings.h"

#include <algorithm>
#include <span>

namespace shoal {

std::string abbreviated_list(const std::vector<std::string>& items, size_t max) {
  if (items.size() <= max) return join(items, ", ");
  return join(std::span(items).first(max), ", ") + " and " + std::to_string(items.size() - max) +
         " more";
}

std::vector<std::string_view> split(std::string_view text, char separator) {
  std::vector<std::string_view> parts;
  for (size_t end = text.find(separator); end != text.npos; end = text.find(separator)) {
    parts.push_back(text.substr(0, end));
    text.remove_prefix(end + 1);
  }
  parts.push_back(text);
  return parts;
}

std::vector<std::string_view> split_words(std::string_view text, std::string_view separators) {
  std::vector<std::string_view> words;
  for (size_t start = text.find_first_not_of(separators); start != text.npos;) {
    const size_t end = text.find_first_of(separators, start);
    words.push_back(text.substr(start, end - start));
    start = text.find_first_not_of(separators, end);
  }
  return words;
}

std::string_view trim(std::string_view text, std::string_view characters) {
  text.remove_prefix(std::min(text.find_first_not_of(characters), text.size()));
  return text.substr(0, text.find_last_not_of(characters) + 1);
}

std::string to_lowercase(std::string_view text) {
  std::string changed(text);
  for (char& c : changed) c = to_lowercase(c);
  return changed;
}

std::string to_uppercase(std::string_view text) {
  std::string changed(text);
  for (char& c : changed) c = to_uppercase(c);
  return changed;
}

}  // namespace shoal
