// Redactor makes free text safe for a bug report. Log lines, errors and findings can quote anything
// that a user or another program supplied, so the Redactor works from an allow-list.
//
// A word is kept only if it occurs in the daemon's own messages, is a name or ID that the report
// lists anyway, or is an address, a time or a short number. Any other word becomes a placeholder
// such as [#3], which is the same for equal words. Two further rules cover secrets that are plain
// words: text in double quotes is replaced unless it mentions a listed name, and so is every value
// that was passed to withhold().
//
// No IO. One thread at a time.
#pragma once

#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>

namespace shoal::diagnose::bugreport {

// Returns the words of the daemon's messages in lower case, one per line (vocabulary.cmake).
const char* message_words();

class Redactor {
 public:
  // Shorter values, such as "true" or "error", would blank ordinary words all over the report.
  static constexpr size_t kMinWithheld = 8;

  Redactor();

  void allow(std::string_view name);
  // For "KEY=VALUE", it withholds the value too.
  void withhold(std::string_view value);

  std::string redact(std::string_view text);
  // Redacts only the quoted strings and the comments, for a listing such as that of nft.
  std::string redact_strings(std::string_view listing);
  // Redacts a log in either format. JSON lines become text lines.
  std::string redact_log(std::string_view log);

 private:
  bool is_name(std::string_view word) const { return names_.contains(std::string(word)); }
  bool is_plain(std::string_view word) const;
  bool is_safe(std::string_view word) const;
  bool mentions_name(std::string_view text) const;
  size_t withheld_prefix(std::string_view text) const;
  std::string placeholder(std::string_view secret);

  std::unordered_set<std::string> words_;
  std::unordered_set<std::string> names_;
  // The key of each value is its first kMinWithheld bytes.
  std::unordered_map<std::string, std::unordered_set<std::string>> withheld_;
  std::unordered_map<std::string, size_t> placeholders_;
};

}  // namespace shoal::diagnose::bugreport
