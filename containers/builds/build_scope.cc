#include "containers/builds/build_scope.h"

#include <algorithm>
#include <cctype>

#include "base/codec/unicode.h"
#include "base/types/strings.h"
#include "containers/builds/run_mount.h"
#include "model/container/image_name.h"

namespace shoal::worker {
namespace {

// The kernel's limit for one environment variable.
constexpr size_t kMaxValueBytes = 128U << 10;
// A value whose syntax only buildah knows consists of this byte, and has the largest possible size.
constexpr char kUnknownByte = '\0';

// buildah takes any letter, so several names may share this ASCII prefix.
std::string_view name_stem(std::string_view text) {
  const auto is_part = [](unsigned char c) { return c == '_' || std::isalnum(c) != 0; };
  return {text.begin(), std::ranges::find_if_not(text, is_part)};
}

// Returns the stem after each dollar sign, and how often it occurs.
std::map<std::string, size_t> mentioned_stems(std::string_view text) {
  std::map<std::string, size_t> stems;
  for (size_t at = text.find('$'); at != text.npos; at = text.find('$')) {
    text.remove_prefix(at + (text.substr(at).starts_with("${") ? 2 : 1));
    ++stems[std::string(name_stem(text))];
  }
  return stems;
}

template <typename Visit>
void for_each_with_stem(const BuildVariables& all, const std::string& stem, const Visit& visit) {
  if (const auto found = all.find(stem); found != all.end()) visit(found->second);
  for (auto it = all.lower_bound(stem + '\x80'); it != all.end() && it->first.starts_with(stem);
       ++it) {
    visit(it->second);
  }
}

std::string assigned_name(std::string_view word) {
  return std::string(word.substr(0, word.find('=')));
}

}  // namespace

Result<std::vector<std::string>> BuildScope::assignments(std::string_view text) const {
  // dockerfile_words() only knows names in ASCII.
  bool is_plain = true;
  for (const auto& [stem, count] : mentioned_stems(text)) {
    const auto next = values_.lower_bound(stem + '\x80');
    if (next != values_.end() && next->first.starts_with(stem)) is_plain = false;
  }
  if (auto words = dockerfile_words(text, values_); words && is_plain) return words;
  const std::string unknown(expanded_bytes(text), kUnknownByte);
  std::vector<std::string> words;
  for (auto field = take_dockerfile_field(text); !field.empty();
       field = take_dockerfile_field(text)) {
    words.push_back(assigned_name(field));
    if (words.back() != field) words.back().append("=").append(unknown);
    if (words.size() * unknown.size() > kMaxInstructionBytes) {
      return invalid_argument("the instruction expands to more than 1 MiB");
    }
  }
  return words;
}

Status BuildScope::set(const std::string& name, std::string value) {
  if (value.size() > kMaxValueBytes) {
    return invalid_argument("the value of " + quoted_for_error(name) + " is longer than 128 KiB");
  }
  values_[name] = std::move(value);
  if (values_.size() <= kMaxBuildVariables) return ok_status();
  return invalid_argument("a stage has more than 4096 variables");
}

Status BuildScope::declare(std::string_view text, const BuildScope& global) {
  const std::string origin = build_key_of(fingerprint(text).append(text));
  for (const std::string& word : SHOAL_TRY(assignments(text))) {
    const std::string name = assigned_name(word);
    const auto given = given_->find(name);
    std::string inputs = origin + fingerprints_[name];
    if (global.fingerprints_.contains(name)) inputs += global.fingerprints_.at(name);
    if (given != given_->end()) inputs.append("=").append(given->second);
    fingerprints_[name] = build_key_of(inputs);
    declared_ = build_key_of(declared_ + fingerprints_[name]);
    if (fingerprints_.size() > kMaxBuildVariables) {
      return invalid_argument("a stage has more than 4096 variables");
    }
    if (env_.contains(name)) continue;
    if (given != given_->end()) {
      SHOAL_TRY(set(name, given->second));
    } else if (name != word) {
      SHOAL_TRY(set(name, word.substr(name.size() + 1)));
    } else if (global.values_.contains(name)) {
      SHOAL_TRY(set(name, global.values_.at(name)));
    }
  }
  return ok_status();
}

Status BuildScope::set_env(std::string_view text) {
  std::string_view rest = text;
  const std::string first(take_dockerfile_field(rest));
  if (first.find('=') != first.npos) {
    for (const std::string& word : SHOAL_TRY(assignments(text))) SHOAL_TRY(inherit_env(word));
    return ok_status();
  }
  // This is the old form, ENV NAME VALUE.
  return inherit_env(join(SHOAL_TRY(assignments(first + "=" += trim_space(rest))), " "));
}

Status BuildScope::inherit_env(const std::string& variable) {
  const std::string name = assigned_name(variable);
  if (name == variable) return ok_status();
  env_.insert(name);
  return set(name, variable.substr(name.size() + 1));
}

Result<std::string> BuildScope::expand(const std::string& text) const {
  const std::vector<std::string> words = SHOAL_TRY(dockerfile_words('"' + text + '"', values_));
  if (words.size() == 1 && words[0].find(kUnknownByte) == std::string::npos) return words[0];
  return invalid_argument("cannot expand " + quoted_for_error(text) +
                          ": set its variables only with ${NAME}, ${NAME:-WORD} and ${NAME:+WORD}");
}

size_t BuildScope::expanded_bytes(std::string_view text) const {
  size_t total = text.size();
  for (const auto& [stem, count] : mentioned_stems(text)) {
    size_t longest = 0;
    const auto measure = [&](const std::string& value) {
      longest = std::max(longest, value.size());
    };
    for_each_with_stem(values_, stem, measure);
    for_each_with_stem(*given_, stem, measure);
    total += count * longest;
  }
  return total;
}

size_t BuildScope::bytes() const {
  constexpr size_t kBytesPerEntry = 128;
  size_t total = 0;
  for (const BuildVariables* each : {&values_, &fingerprints_}) {
    for (const auto& [name, value] : *each) total += name.size() + value.size() + kBytesPerEntry;
  }
  return total;
}

std::string BuildScope::fingerprint(std::string_view text) const {
  std::string all;
  for (const auto& mention : mentioned_stems(text)) {
    const auto add = [&](const std::string& value) {
      all.append(mention.first).append(build_key_of(value));
    };
    for_each_with_stem(fingerprints_, mention.first, add);
    // buildah expands the proxy variables, and any argument in a flag, without a declaration.
    for_each_with_stem(*given_, mention.first, add);
  }
  return all;
}

}  // namespace shoal::worker
