#include "diagnose/bugreport/redactor.h"

#include <algorithm>
#include <boost/json/object.hpp>
#include <cerrno>
#include <cstring>
#include <vector>

#include "base/codec/json.h"
#include "base/codec/unicode.h"
#include "base/types/ip.h"
#include "base/types/strings.h"

namespace shoal::diagnose::bugreport {
namespace {

constexpr std::string_view kWordEnds = " \t\n,;()[]{}<>=`'\"\\|~";
constexpr std::string_view kPunctuation = "-+.:!?%#@*/";
constexpr std::string_view kDecimalDigits = "0123456789";
// Ports, PIDs and raft indexes fit. A longer number could be a PIN or an account.
constexpr size_t kMaxPlainDigits = 7;

// Words of systemd, containerd, runc and gRPC that the daemon's own messages may lack.
constexpr std::string_view kForeignWords =
    "abrt activating ago code consumed core-dump counter deactivated dial dumped executable exited "
    "handshake job left-over main oci ping reloaded reloading result rpc runc scheduled segv shim "
    "signal stat successfully systemd transport unable unit watchdog while";

bool consists_of(std::string_view word, std::string_view characters) {
  return word.find_first_not_of(characters) == word.npos;
}

bool is_timestamp(std::string_view word) {
  constexpr size_t kMaxTimestamp = sizeof "2026-01-01T00:00:00.000000000+00:00";
  return word.size() >= 10 && word.size() < kMaxTimestamp && word.starts_with("20") &&
         word[4] == '-' && word[7] == '-' && (word.size() == 10 || word[10] == 'T') &&
         consists_of(word, "0123456789-+:.TZ");
}

bool is_address(std::string_view word) {
  return Ip::parse(word).ok() || Prefix::parse(word).ok() || HostPort::parse(word).ok() ||
         Mac::parse(word).ok();
}

// Returns "TIME LEVEL COMPONENT MESSAGE KEY=VALUE..." for a line of the JSON log.
std::string text_of_json_line(const boost::json::object& members) {
  std::string out;
  for (const auto& member : members) {
    const std::string key(member.key());
    if (!out.empty()) out += ' ';
    if (key != "time" && key != "level" && key != "component" && key != "msg") out += key + "=";
    if (const auto* value = member.value().if_string()) out += escape_line(value->subview());
  }
  return out;
}

}  // namespace

Redactor::Redactor() {
  const auto add_words = [this](std::string_view text) {
    for (const std::string_view word : split_words(text, " \n/.")) {
      words_.insert(to_lowercase(trim(word, kPunctuation)));
    }
  };
  add_words(message_words());
  add_words(kForeignWords);
  for (int code = 1; code <= EHWPOISON; ++code) add_words(std::strerror(code));
}

void Redactor::allow(std::string_view name) {
  if (!name.empty()) names_.emplace(name);
}

void Redactor::withhold(std::string_view value) {
  const auto add = [this](std::string text) {
    if (text.size() >= kMinWithheld)
      withheld_[text.substr(0, kMinWithheld)].insert(std::move(text));
  };
  add(std::string(value));
  if (const size_t equals = value.find('='); equals != value.npos) {
    add(std::string(value.substr(equals + 1)));
  }
}

// A plain word is a known word, or a short number with an optional unit.
bool Redactor::is_plain(std::string_view word) const {
  if (word.size() <= 1 && consists_of(to_lowercase(word), "abcdefghijklmnopqrstuvwxyz"))
    return true;
  if (is_name(word) || words_.contains(to_lowercase(word))) return true;
  if (word.starts_with("0x")) return word.size() <= 10 && consists_of(word, "x0123456789abcdef");
  const size_t digits = std::min(word.find_first_not_of(kDecimalDigits), word.size());
  if (digits == 0 || digits > kMaxPlainDigits) return false;
  const std::string_view rest = word.substr(digits);
  const bool is_range =
      rest.starts_with('-') && rest.size() <= 6 && consists_of(rest.substr(1), kDecimalDigits);
  return is_range || (rest.size() <= 5 && consists_of(rest, "0123456789dhmsunkKMGTiB") &&
                      (rest.empty() || rest.find_last_of(kDecimalDigits) != rest.size() - 1));
}

bool Redactor::is_safe(std::string_view word) const {
  const std::string_view core = trim(word, kPunctuation);
  if (core.empty()) return word.size() <= 4;
  if (is_name(word) || is_name(core) || is_timestamp(core) || is_address(word) ||
      is_address(core)) {
    return true;
  }
  return std::ranges::all_of(split_words(core, "/:."),
                             [this](std::string_view part) { return is_plain(part); });
}

bool Redactor::mentions_name(std::string_view text) const {
  return is_name(text) || std::ranges::any_of(split_words(text, kWordEnds), [this](auto word) {
           return is_name(word) || is_address(word);
         });
}

// Returns the size of the longest withheld value with which `text` begins, or 0.
size_t Redactor::withheld_prefix(std::string_view text) const {
  const auto candidates = withheld_.find(std::string(text.substr(0, kMinWithheld)));
  if (candidates == withheld_.end()) return 0;
  size_t longest = 0;
  for (const std::string& value : candidates->second) {
    if (!text.starts_with(value) || is_name(value)) continue;
    longest = std::max(longest, value.size());
  }
  return longest;
}

std::string Redactor::placeholder(std::string_view secret) {
  const auto known = placeholders_.try_emplace(std::string(secret), placeholders_.size() + 1).first;
  return "[#" + std::to_string(known->second) + "]";
}

std::string Redactor::redact(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    size_t size = std::min(text.find_first_of(kWordEnds), text.size());
    const std::string_view word = text.substr(0, size);
    // A withheld value may begin inside a word, and may reach over several.
    size_t withheld = 0;
    for (size_t at = 0; at < std::max<size_t>(size, 1); ++at) {
      const size_t found = withheld_prefix(text.substr(at));
      if (found == 0 || (at + found <= size && is_name(word))) continue;
      withheld = std::max({withheld, size, at + found});
    }
    const size_t closing = text.front() == '"' ? text.find('"', 1) : text.npos;
    if (withheld != 0) {
      size = withheld;
      out += placeholder(text.substr(0, size));
    } else if (closing != text.npos) {
      size = closing + 1;
      const std::string_view quoted = text.substr(1, closing - 1);
      out += '"' + (quoted.empty() || mentions_name(quoted) ? redact(quoted) : placeholder(quoted));
      out += '"';
    } else if (size == 0) {
      size = 1;
      out += text.front();
    } else {
      const bool ends_clause = word.ends_with(':') || word.ends_with('.');
      out += is_safe(word) ? std::string(word)
             : ends_clause ? placeholder(word.substr(0, size - 1)) + word.back()
                           : placeholder(word);
    }
    text.remove_prefix(size);
  }
  return out;
}

std::string Redactor::redact_strings(std::string_view listing) {
  std::string out;
  while (true) {
    size_t start = listing.find_first_of("\"*");
    while (start != listing.npos && listing[start] == '*' &&
           (start == 0 || listing[start - 1] != '/')) {
      start = listing.find_first_of("\"*", start + 1);
    }
    out += listing.substr(0, start);
    if (start == listing.npos) return out;
    // nft does not escape quotes inside a comment, so only the line's end is a safe end for one.
    const std::string_view line = listing.substr(start, listing.find('\n', start) - start);
    const bool is_comment = line.front() == '*' || out.ends_with("comment ");
    const size_t closing = is_comment ? line.npos : line.find('"', 1);
    if (closing == line.npos) {
      const bool enclosed = line.size() > 1 && line.front() == '"' && line.back() == '"';
      out += enclosed ? '"' + redact(line.substr(1, line.size() - 2)) + '"' : redact(line);
    } else {
      out += '"' + redact(line.substr(1, closing - 1)) + '"';
    }
    listing.remove_prefix(start + (closing == line.npos ? line.size() : closing + 1));
  }
}

std::string Redactor::redact_log(std::string_view log) {
  std::string out;
  for (const std::string_view line : split_words(log, "\n")) {
    const size_t brace = std::min(line.find("{\"time\":"), line.size());
    const auto json = parse_json(line.substr(brace));
    out += json && json->is_object()
               ? redact(std::string(line.substr(0, brace)) + text_of_json_line(json->as_object()))
               : redact(line);
    out += '\n';
  }
  return out;
}

}  // namespace shoal::diagnose::bugreport
