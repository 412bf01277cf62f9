#include "containers/oci/image_limits.h"

#include "containers/oci/image_platform.h"

namespace shoal::worker {
namespace {

// Each change reads the whole environment, so the time grows with the product of these two.
constexpr size_t kMaxChanges = 1024;
constexpr size_t kMaxImageVariables = 32'768;  // a container's own, and as many of its image
constexpr size_t kMaxChangeBytes = 1U << 20;
// A service stores the platforms of its image. Official images have about ten.
constexpr size_t kMaxIndexEntries = 1024;

Status check_count(const std::string& what, size_t count, size_t limit) {
  if (count <= limit) return ok_status();
  return invalid_argument("too many " + what + ": " + std::to_string(count) + " (the limit is " +
                          std::to_string(limit) + ")");
}

// Counts the settings in which variables are expanded, with JSON's quotes and commas.
size_t expanded_bytes(const ImageConfig& config) {
  size_t bytes = 0;
  for (const std::string& variable : config.env) bytes += variable.size() + 3;
  for (const std::string& port : config.exposed) bytes += port.size() + 6;
  for (const auto& [key, value] : config.labels) bytes += key.size() + value.size() + 6;
  return bytes;
}

}  // namespace

Status check_config_size(size_t bytes) {
  if (bytes <= kMaxImageDocumentBytes) return ok_status();
  return invalid_argument(
      "the image's configuration is too large (the limit is 4 MiB): use fewer or shorter "
      "variables, labels and comments");
}

Status apply_changes(ImageConfig& config, const std::vector<std::string>& changes) {
  SHOAL_TRY(check_count("changes", changes.size(), kMaxChanges));
  size_t bytes = 0;
  for (const std::string& change : changes) bytes += change.size();
  SHOAL_TRY(check_count("bytes in all changes", bytes, kMaxChangeBytes));
  for (const std::string& change : changes) {
    SHOAL_TRY(apply_change(config, change));
    SHOAL_TRY(check_count("environment variables", config.env.size(), kMaxImageVariables));
    SHOAL_TRY(check_config_size(expanded_bytes(config)));
  }
  return ok_status();
}

Status check_index_size(std::string_view text) {
  const auto entries = parse_image_index(text);
  return check_count("images in the manifest list", entries ? entries->size() : 0,
                     kMaxIndexEntries);
}

}  // namespace shoal::worker
