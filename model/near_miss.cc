#include "model/near_miss.h"

#include <algorithm>

#include "base/codec/nearest.h"
#include "model/rules/rules.h"

namespace shoal::manager {

std::vector<std::string> key_words(std::string_view key) {
  constexpr size_t kMaxMeasured = 128;
  std::vector<std::string> out;
  bool in_word = false;
  for (const char c : folded(key.substr(0, kMaxMeasured))) {
    const bool belongs = (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9');
    if (belongs && !in_word) out.emplace_back();
    if (belongs) out.back() += c;
    in_word = belongs;
  }
  return out;
}

bool is_typo_of(std::string_view word, std::string_view known) {
  constexpr size_t kLongWord = 8;
  if (word.size() > known.size() + 2 || known.size() > word.size() + 2) return false;
  if (known.size() >= kLongWord) return resembles(word, known);
  const auto same = static_cast<size_t>(std::ranges::mismatch(word, known).in1 - word.begin());
  word.remove_prefix(same);
  known.remove_prefix(same);
  if (word.empty() || known.empty()) return word.size() + known.size() <= 1;
  const bool swapped = word.size() > 1 && known.size() > 1 && word[0] == known[1] &&
                       word[1] == known[0] && word.substr(2) == known.substr(2);
  return swapped || word.substr(1) == known.substr(1) || word.substr(1) == known ||
         word == known.substr(1);
}

std::string words_after_shoal(std::string_view key) {
  constexpr std::string_view kShoal = "shoal";
  constexpr std::string_view kDomains[] = {"com", "dev", "io", "org", "x"};
  const std::vector<std::string> words = key_words(key);
  auto word = words.begin();
  if (word != words.end() && std::ranges::count(kDomains, *word) != 0) ++word;
  if (word == words.end()) return {};
  std::string out;
  if (!is_typo_of(*word, kShoal)) {
    if (!word->starts_with(kShoal)) return {};
    out = word->substr(kShoal.size());
  }
  while (++word != words.end()) out += *word;
  return out;
}

}  // namespace shoal::manager
