// Small phrases for doctor's findings.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "base/types/format.h"
#include "base/types/strings.h"
#include "proto/findings.h"

namespace shoal::diagnose::doctor {

using Words = std::vector<std::string>;

// "h1", "h1 and h2", "h1, h2 and h3", or "h1, h2, h3, h4, h5 and 7 more".
inline std::string listed(const Words& words) {
  constexpr size_t kMaxListed = 5;
  if (words.size() < 2) return join(words, "");
  const std::string first =
      join(std::span(words).first(std::min(words.size() - 1, kMaxListed)), ", ");
  if (words.size() <= kMaxListed) return format("{} and {}", first, words.back());
  return format("{} and {} more", first, words.size() - kMaxListed);
}

// "1 node" or "3 nodes".
inline std::string counted(uint64_t count, const std::string& noun) {
  return std::to_string(count) + " " + noun + (count == 1 ? "" : "s");
}

// Rounds to a unit that suits the size, such as "90 s" or "12 days".
inline std::string seconds_text(int64_t seconds) {
  constexpr int64_t kMinute = 60, kHour = 3600, kDay = 86400;
  const auto in = [seconds](int64_t unit) { return std::to_string((seconds + unit / 2) / unit); };
  if (seconds < 5 * kMinute) return std::to_string(seconds) + " s";
  if (seconds < 2 * kHour) return in(kMinute) + " minutes";
  return seconds < 2 * kDay ? in(kHour) + " hours" : in(kDay) + " days";
}

// Such as "20%". Some loss is never "0%".
inline std::string percent_text(uint64_t part, uint64_t whole) {
  return std::to_string(part == 0 ? 0 : std::max<uint64_t>(1, (part * 100 + whole / 2) / whole)) +
         "%";
}

// Returns the name if a shell and the command line both take it literally, and otherwise the ID.
inline std::string reference_to(const std::string& name, const std::string& id) {
  const auto plain = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' ||
           c == '_' || c == '-';
  };
  return !name.empty() && name[0] != '-' && std::ranges::all_of(name, plain) ? name : id;
}

// Ends each part of the text with a period.
inline diagnose::FindingText as_sentences(diagnose::FindingText text) {
  const auto finish = [](std::string& sentence) {
    if (!sentence.empty() && sentence.back() != '.') sentence += '.';
  };
  finish(text.summary);
  finish(text.remedy);
  std::ranges::for_each(text.evidence, finish);
  return text;
}

template <typename T>
void add_once(std::vector<T>& items, const T& item) {
  if (std::ranges::find(items, item) == items.end()) items.push_back(item);
}

}  // namespace shoal::diagnose::doctor
