#include "containers/oci/image_platform.h"

#include <algorithm>
#include <array>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <ranges>

#include "base/codec/json.h"
#include "base/types/error_reason.h"
#include "base/types/strings.h"
#include "model/container/image_name.h"

namespace shoal::worker {
namespace {

std::string string_member(const boost::json::value* object, std::string_view name) {
  if (object == nullptr || !object->is_object()) return "";
  const boost::json::value* value = find_json(object->get_object(), name);
  return value != nullptr && value->is_string() ? std::string(value->get_string()) : "";
}

// Some build tools write the kernel's name of an architecture instead of Go's.
std::string_view go_architecture(std::string_view name) {
  if (name == "x86_64" || name == "x86-64") return "amd64";
  if (name == "aarch64") return "arm64";
  return name == "i386" ? "386" : name;
}

struct CpuLevel {
  std::string_view architecture;
  int level = 0;  // 82 for the variant v8.2, and -1 for a variant that is not a version

  friend bool operator==(const CpuLevel&, const CpuLevel&) = default;
};

CpuLevel cpu_level_of(const ImagePlatform& platform) {
  const std::string_view name = go_architecture(platform.architecture);
  if (name == "armhf") return {"arm", 70};
  if (name == "armel") return {"arm", 60};
  std::string_view variant = platform.variant;
  if (variant.empty() && name == "arm") return {name, 70};
  if (variant.empty()) return {name, name == "arm64" ? 80 : 10};
  if (variant.starts_with('v')) variant.remove_prefix(1);
  const auto is_digit = [](char c) { return c >= '0' && c <= '9'; };
  const bool has_minor = variant.size() == 3 && variant[1] == '.' && is_digit(variant[2]);
  if ((variant.size() != 1 && !has_minor) || !is_digit(variant[0])) return {name, -1};
  return {name, (variant[0] - '0') * 10 + (has_minor ? variant[2] - '0' : 0)};
}

// A higher rank is a better match, and 0 is no match.
int match_rank(const ImagePlatform& image, const ImagePlatform& host) {
  constexpr int kSameArchitecture = 100;  // above every level
  if (!image.os.empty() && image.os != host.os) return 0;
  if (image.architecture.empty()) return 1;
  const CpuLevel needs = cpu_level_of(image);
  const CpuLevel has = cpu_level_of(host);
  if (needs.architecture != has.architecture) {
    const bool is_32_bit = (has.architecture == "amd64" && needs.architecture == "386") ||
                           (has.architecture == "arm64" && needs.architecture == "arm");
    return is_32_bit ? std::max(needs.level, 0) : 0;
  }
  if (needs == has && !host.variant.empty() && image.variant == host.variant) {
    return 2 * kSameArchitecture;
  }
  // ARMv9.0 branched from ARMv8.5.
  const int newest = has.level >= 90 && needs.level < 90 ? has.level - 5 : has.level;
  return needs.level >= 0 && needs.level <= newest ? kSameArchitecture + needs.level : 0;
}

}  // namespace

ImagePlatform host_platform() {
#if defined(__aarch64__)
  return {"linux", "arm64", ""};
#else
  return {"linux", "amd64", ""};
#endif
}

ImagePlatform newest_host_platform() {
  ImagePlatform platform = host_platform();
#if defined(__x86_64__)
  if (__builtin_cpu_supports("sse4.2")) platform.variant = "v2";
  if (__builtin_cpu_supports("avx2")) platform.variant = "v3";
  if (__builtin_cpu_supports("avx512vl")) platform.variant = "v4";
#endif
  return platform;
}

std::string platform_text(const ImagePlatform& platform) {
  if (platform.architecture.empty()) return "";
  std::string text = (platform.os.empty() ? "linux" : platform.os) + "/";
  text += go_architecture(platform.architecture);
  return platform.variant.empty() ? text : text + "/" + platform.variant;
}

Result<ImagePlatform> parse_platform(std::string_view text) {
  constexpr std::array<std::string_view, 10> kArchitectures = {
      "386",      "amd64", "arm",     "arm64",   "loong64",
      "mips64le", "ppc64", "ppc64le", "riscv64", "s390x"};
  constexpr std::array<std::string_view, 5> kSystems = {"linux", "windows", "darwin", "macos",
                                                        "freebsd"};
  const auto refusal = [text](const std::string& why) {
    return invalid_argument("invalid platform " + quoted_for_error(text) + ": " + why);
  };
  auto parts = std::ranges::to<std::vector<std::string>>(split(to_lowercase(text), '/'));
  for (const std::string& part : parts) {
    if (part.empty() ||
        part.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_-.") != part.npos) {
      return refusal(quoted_for_error(part) + " is an invalid component");
    }
  }
  if (parts.size() > 3) return refusal("expected OS[/ARCHITECTURE[/VARIANT]]");
  if (parts.size() == 1 && std::ranges::count(kSystems, parts[0]) != 0) {
    parts.push_back(host_platform().architecture);
  } else if (parts.size() == 1) {
    if (std::ranges::count(kArchitectures, go_architecture(parts[0])) == 0) {
      return refusal("unknown operating system or architecture");
    }
    parts.insert(parts.begin(), "linux");
  }
  if (parts[0] != "linux") return refusal("the operating system is not supported: use linux");
  parts.resize(3);
  return ImagePlatform{parts[0], std::string(go_architecture(parts[1])), parts[2]};
}

bool suits_platform(const ImagePlatform& image, const ImagePlatform& wanted) {
  // As in Docker, a configuration may omit the variant that its index names.
  return match_rank(image, wanted) > 0 ||
         (image.variant.empty() && match_rank(image, {wanted.os, wanted.architecture, ""}) > 0);
}

bool is_platform(const ImagePlatform& image, const ImagePlatform& wanted) {
  if (image.architecture == "arm" && image.variant.empty()) return false;
  return match_rank(image, wanted) > 0 && cpu_level_of(image) == cpu_level_of(wanted);
}

Status check_image_platform(const std::string& name, const ImagePlatform& image,
                            std::string_view wanted) {
  if (wanted.empty()) return ok_status();
  const ImagePlatform platform = SHOAL_TRY(parse_platform(wanted));
  if (suits_platform(image, platform)) return ok_status();
  return not_found("image with reference " + name + " was found but its platform (" +
                   platform_text(image) + ") does not match the specified platform (" +
                   platform_text(platform) + ")")
      .because(ErrorReason::kWrongPlatform);
}

std::string platform_warning(std::string_view platform) {
  const std::string host = platform_text(host_platform());
  if (platform.empty() || platform == host || platform.starts_with(host + "/")) return "";
  return "The requested image's platform (" + std::string(platform) +
         ") does not match the detected host platform (" + host + ")";
}

bool is_image_index(std::string_view text) {
  const auto value = parse_json(text);
  return value && value->is_object() && find_json(value->get_object(), "manifests") != nullptr;
}

std::string manifest_media_type(std::string_view text) {
  const auto value = parse_json(text);
  std::string type = string_member(value ? &*value : nullptr, "mediaType");
  if (!type.empty()) return type;
  // Only OCI documents may leave their type out.
  return is_image_index(text) ? kIndexType : kManifestType;
}

Result<std::vector<IndexEntry>> parse_image_index(std::string_view text) {
  const Error invalid = invalid_argument("the image's manifest list is not valid");
  const auto index = parse_json(text);
  if (!index || !index->is_object()) return invalid;
  const boost::json::value* manifests = find_json(index->get_object(), "manifests");
  if (manifests == nullptr || !manifests->is_array()) return invalid;
  std::vector<IndexEntry> entries;
  for (const boost::json::value& each : manifests->get_array()) {
    IndexEntry entry;
    entry.manifest = {string_member(&each, "mediaType"), string_member(&each, "digest"), 0};
    // containerd stores only SHA-256, but the entry may be for another platform.
    if (entry.manifest.digest.starts_with("sha512:")) continue;
    if (!is_sha256(entry.manifest.digest)) return invalid;
    const boost::json::value* platform = find_json(each.get_object(), "platform");
    entry.platform = {platform_word(string_member(platform, "os")),
                      platform_word(string_member(platform, "architecture")),
                      platform_word(string_member(platform, "variant"))};
    const boost::json::value* annotations = find_json(each.get_object(), "annotations");
    if (annotations != nullptr && annotations->is_object()) {
      for (const auto& item : annotations->get_object()) {
        entry.annotations[item.key()] = string_member(annotations, item.key());
      }
    }
    const bool attestation = entry.platform.os == "unknown" ||
                             entry.annotations.contains("io.containerd.manifest.subject");
    if (!attestation) entries.push_back(std::move(entry));
  }
  return entries;
}

std::optional<IndexEntry> choose_entry(const std::vector<IndexEntry>& entries,
                                       const ImagePlatform& host) {
  std::optional<IndexEntry> best;
  int best_rank = 0;
  for (const IndexEntry& entry : entries) {
    const int rank = match_rank(entry.platform, host);
    if (rank <= best_rank) continue;
    best = entry;
    best_rank = rank;
  }
  return best;
}

}  // namespace shoal::worker
