// Platforms of images, and manifest lists (OCI image indexes), which name one image per platform.
// Pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/result.h"
#include "containers/oci/image_config.h"

namespace shoal::worker {

ImagePlatform host_platform();
// Adds the newest variant that this CPU runs, for an image that has no baseline variant.
ImagePlatform newest_host_platform();
// For example "linux/amd64" or "linux/arm/v7". Empty if the image names no architecture.
std::string platform_text(const ImagePlatform& platform);
// Reads OS[/ARCHITECTURE[/VARIANT]] or ARCHITECTURE, in any case. This host supplies the missing
// parts. Fails with kInvalidArgument, also for an operating system other than Linux.
Result<ImagePlatform> parse_platform(std::string_view text);
// Returns whether an image for the platform `image` is what a user who asked for `wanted` meant.
bool suits_platform(const ImagePlatform& image, const ImagePlatform& wanted);
// Is stricter: the image must name the architecture and the variant that `wanted` names, and be the
// baseline variant if `wanted` names none.
bool is_platform(const ImagePlatform& image, const ImagePlatform& wanted);
// Fails with kNotFound and kWrongPlatform unless the image `name` suits `wanted`, which is a text
// for parse_platform(). An empty text accepts every image.
Status check_image_platform(const std::string& name, const ImagePlatform& image,
                            std::string_view wanted);
// Returns Docker's warning for an image that was built for another platform, or an empty string.
// `platform` is a result of platform_text().
std::string platform_warning(std::string_view platform);

struct IndexEntry {
  Blob manifest;
  ImagePlatform platform;
  std::map<std::string, std::string> annotations;
};

// Returns whether `text` is a manifest list, as opposed to the manifest of one image.
bool is_image_index(std::string_view text);
// Returns the media type of a manifest or a manifest list.
std::string manifest_media_type(std::string_view text);
// Leaves out attestations, which are not images. Fails with kInvalidArgument.
Result<std::vector<IndexEntry>> parse_image_index(std::string_view text);
// Returns the entry that suits `host` best, or nothing if `host` can run none. The order is
// that of containerd's platforms.Only(): the same variant, older ones, and then 32-bit ones.
std::optional<IndexEntry> choose_entry(const std::vector<IndexEntry>& entries,
                                       const ImagePlatform& host);

}  // namespace shoal::worker
