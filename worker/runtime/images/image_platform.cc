#include "worker/runtime/images/image_platform.h"

#include <algorithm>
#include <array>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "base/codec/json.h"
#include "base/types/error_reason.h"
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

// A higher rank is a better match, and 0 is no match.
int match_rank(const ImagePlatform& image, const ImagePlatform& host) {
  if (!image.os.empty() && image.os != host.os) return 0;
  if (image.architecture.empty()) return 1;
  if (go_architecture(image.architecture) != host.architecture) return 0;
  if (!host.variant.empty() && image.variant == host.variant) return 4;
  // Every CPU of the architecture can run the baseline variant.
  const bool baseline = image.variant.empty() || image.variant == "v1" || image.variant == "v8";
  return baseline ? 3 : 2;
}

}  // namespace

ImagePlatform host_platform() {
#if defined(__aarch64__)
  return {"linux", "arm64", ""};
#else
  return {"linux", "amd64", ""};
#endif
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
  std::vector<std::string> parts(1);
  for (const char c : text) {
    if (c == '/') {
      parts.emplace_back();
    } else {
      parts.back() += c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
    }
  }
  for (const std::string& part : parts) {
    if (part.empty() ||
        part.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_-") != part.npos) {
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
  return match_rank(image, wanted) > 0;
}

bool is_platform(const ImagePlatform& image, const ImagePlatform& wanted) {
  const bool baseline = wanted.variant.empty() || wanted.variant == "v1" || wanted.variant == "v8";
  return match_rank(image, wanted) >= (baseline ? 3 : 4);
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
