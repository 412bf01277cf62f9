#include "model/container/image_name.h"

#include <algorithm>

#include "base/codec/unicode.h"
#include "base/types/ip.h"

namespace shoal {
namespace {

constexpr std::string_view kHub = "docker.io/";
constexpr std::string_view kLibrary = "docker.io/library/";
constexpr std::string_view kLatest = ":latest";
constexpr size_t kMostName = 255;
constexpr size_t kMostTag = 128;

bool is_lower(char c) { return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9'); }
bool is_word(char c) { return is_lower(c) || (c >= 'A' && c <= 'Z') || c == '_'; }

// Parts of lower-case letters and digits, with single separators between.
bool is_path(std::string_view path) {
  if (path.empty() || !is_lower(path.front()) || !is_lower(path.back())) return false;
  for (size_t i = 0; i + 1 < path.size(); ++i) {
    if (path[i] == '/' && !is_lower(path[i + 1])) return false;
    if (path[i + 1] == '/' && !is_lower(path[i])) return false;
  }
  return std::all_of(path.begin(), path.end(), [](char c) {
    return is_lower(c) || c == '/' || c == '.' || c == '_' || c == '-';
  });
}

bool is_host(std::string_view host) {
  const auto is_letter = [](char c) { return is_word(c) && c != '_'; };
  return host.empty() || ((is_letter(host.front()) || host.front() == '[') &&
                          std::all_of(host.begin(), host.end(), [&](char c) {
                            return is_letter(c) || c == '.' || c == '-' || c == ':' || c == '[' ||
                                   c == ']';
                          }));
}

bool is_tag(std::string_view tag) {
  return !tag.empty() && tag.size() <= kMostTag && is_word(tag.front()) &&
         std::all_of(tag.begin(), tag.end(),
                     [](char c) { return is_word(c) || c == '.' || c == '-'; });
}

bool is_digest(std::string_view digest) {
  constexpr std::string_view kSha256 = "sha256:";
  return digest.starts_with(kSha256) && digest.size() == kSha256.size() + 64 &&
         digest.find_first_not_of("0123456789abcdef", kSha256.size()) == digest.npos;
}

Error refusal(std::string_view text) {
  return invalid_argument("invalid reference format: " + quoted_for_error(text) +
                          ": expected [REGISTRY/]NAME[:TAG] with a lowercase name");
}

}  // namespace

std::string quoted_for_error(std::string_view text) {
  constexpr size_t kMaxShown = 100;
  return "\"" + printable_text(escape_line(utf8_prefix(text, kMaxShown)), SIZE_MAX) + "\"";
}

Result<std::string> whole_image_name(std::string_view text) {
  std::string_view rest = text;
  std::string_view digest;
  if (const size_t at = rest.find('@'); at != rest.npos) {
    digest = rest.substr(at + 1);
    if (!is_digest(digest)) return refusal(text);
    rest = rest.substr(0, at);
  }
  std::string_view tag;
  const size_t colon = rest.rfind(':');
  if (colon != rest.npos && rest.find('/', colon) == rest.npos) {
    tag = rest.substr(colon + 1);
    if (!is_tag(tag)) return refusal(text);
    rest = rest.substr(0, colon);
  }
  // The first part is a registry when it looks like one.
  std::string_view host;
  const size_t slash = rest.find('/');
  const std::string_view first = rest.substr(0, slash);
  if (slash != rest.npos && (first.find_first_of(".:") != first.npos || first == "localhost")) {
    host = first;
    rest = rest.substr(slash + 1);
  }
  if (!is_path(rest) || !is_host(host) || rest.size() > kMostName) return refusal(text);
  std::string out;
  if (host.empty() || host == "index.docker.io" || host == "docker.io") {
    out = rest.find('/') == rest.npos ? kLibrary : kHub;
  } else {
    out = std::string(host) + "/";
  }
  out += rest;
  if (!tag.empty()) out += ":" + std::string(tag);
  if (!digest.empty()) return out + "@" + std::string(digest);
  return tag.empty() ? out + std::string(kLatest) : out;
}

Result<ImageReference> parse_image_reference(std::string_view text) {
  std::string name = SHOAL_TRY(whole_image_name(text));
  ImageReference out;
  if (const size_t at = name.find('@'); at != name.npos) {
    out.digest = name.substr(at + 1);
    name.resize(at);
  }
  if (const size_t colon = name.find(':', name.find('/')); colon != name.npos) {
    out.tag = name.substr(colon + 1);
    name.resize(colon);
  }
  out.registry = name.substr(0, name.find('/'));
  out.repository = std::move(name);
  return out;
}

std::string short_image_name(std::string_view whole) {
  for (const std::string_view prefix : {kLibrary, kHub}) {
    if (whole.starts_with(prefix)) return std::string(whole.substr(prefix.size()));
  }
  return std::string(whole);
}

bool is_of_local_registry(std::string_view whole) {
  const std::string_view host = whole.starts_with('[') ? whole.substr(1, whole.find(']') - 1)
                                                       : whole.substr(0, whole.find_first_of(":/"));
  const Result<Ip> address = Ip::parse(host);
  return address.ok() ? address->is_loopback() : host == "localhost";
}

}  // namespace shoal
