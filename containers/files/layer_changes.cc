#include "containers/files/layer_changes.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include <algorithm>

#include "base/tar/confined.h"
#include "containers/images/image_root.h"

namespace shoal::worker {
namespace {

using archives::Change;

constexpr std::string_view kRuntimeMountPoints[] = {
    "/dev", "/proc", "/sys", "/etc/hostname", "/etc/hosts", "/etc/resolv.conf", kDockerEnvFile};

// An opaque directory hides the image's directory of the same name.
bool is_opaque_directory(const UniqueFd& directory) {
  const std::string path = tar::descriptor_path(directory.get());
  return std::ranges::any_of(
      std::array{"trusted.overlay.opaque", "user.overlay.opaque"}, [&](const char* attribute) {
        char value = 0;
        return getxattr(path.c_str(), attribute, &value, 1) == 1 && value == 'y';
      });
}

UniqueFd open_layer_entry(const UniqueFd& directory, const std::string& name) {
  return tar::open_confined(directory.get(), name, O_PATH | O_NOFOLLOW, tar::Links::kNone);
}

class LayerComparison {
 public:
  explicit LayerComparison(const ChangeSink& sink) : sink_(sink) {}

  // `lower` is invalid if the image has no such directory.
  Status compare(const UniqueFd& upper, const UniqueFd& lower, const std::string& path,
                 bool opaque) {
    if (static_cast<size_t>(std::ranges::count(path, '/')) > tar::kMaxDepth) {
      return invalid_argument("cannot list " + tar::quote_path(path) + ": it is nested too deeply");
    }
    opaque = opaque || is_opaque_directory(upper);
    SHOAL_TRY(tar::for_each_name(upper.get(), path, [&](const std::string& name) {
      return compare_entry(open_layer_entry(upper, name), open_layer_entry(lower, name),
                           path + "/" + name, opaque);
    }));
    if (!opaque || !lower.valid()) return ok_status();
    return tar::for_each_name(lower.get(), path, [&](const std::string& name) {
      if (open_layer_entry(upper, name).valid()) return ok_status();
      return report(path + "/" + name, Change::DELETED);
    });
  }

 private:
  Status compare_entry(const UniqueFd& upper, UniqueFd lower, const std::string& path,
                       bool opaque) {
    struct stat found{};
    if (fstat(upper.get(), &found) != 0 || std::ranges::count(kRuntimeMountPoints, path) != 0) {
      return ok_status();
    }
    const bool is_whiteout = S_ISCHR(found.st_mode) && found.st_rdev == 0;
    if (is_whiteout) return lower.valid() ? report(path, Change::DELETED) : ok_status();
    const Change::Kind kind = lower.valid() ? Change::MODIFIED : Change::ADDED;
    if (!S_ISDIR(found.st_mode)) return report(path, kind);
    // The mount points put /etc into every upper directory, so it counts only if more has changed.
    if (path == "/etc") {
      unreported_etc_ = kind;
    } else {
      SHOAL_TRY(report(path, kind));
    }
    if (fstat(lower.get(), &found) != 0 || !S_ISDIR(found.st_mode)) lower = UniqueFd();
    const Status compared = compare(upper, lower, path, opaque);
    unreported_etc_.reset();
    const bool vanished = !compared && compared.error().code == ErrorClass::kNotFound;
    return vanished ? ok_status() : compared;
  }

  Status report(const std::string& path, Change::Kind kind) {
    if (const auto etc = std::exchange(unreported_etc_, std::nullopt)) {
      SHOAL_TRY(sink_("/etc", *etc));
    }
    return sink_(path, kind);
  }

  const ChangeSink& sink_;
  std::optional<Change::Kind> unreported_etc_;
};

Result<UniqueFd> open_layer(const std::string& path) {
  UniqueFd layer(open(path.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  if (!layer.valid()) return internal_error(tar::file_error("open the layer", path).message);
  return layer;
}

}  // namespace

Status list_layer_changes(const std::vector<containerd::Mount>& rootfs, const ChangeSink& sink) {
  if (rootfs.size() != 1) return internal_error("containerd returned no overlay for the container");
  // A container of an image without layers has a bind mount instead of an overlay.
  std::string upper_path = rootfs[0].source();
  std::string layers;
  containerd::Mount image = rootfs[0];
  image.clear_options();
  for (const std::string& option : rootfs[0].options()) {
    const std::string value = option.substr(option.find('=') + 1);
    if (option.starts_with("upperdir=")) upper_path = value;
    if (option.starts_with("lowerdir=")) layers = value;
    if (option.starts_with("lowerdir=") || option == "userxattr") image.add_options(option);
  }
  UniqueFd lower;
  if (layers.find(':') != std::string::npos) {
    lower = SHOAL_TRY(open_image_root({image}));
  } else if (!layers.empty()) {
    lower = SHOAL_TRY(open_layer(layers));  // An overlay needs at least two directories.
  }
  const UniqueFd upper = SHOAL_TRY(open_layer(upper_path));
  return LayerComparison(sink).compare(upper, lower, "", false);
}

}  // namespace shoal::worker
