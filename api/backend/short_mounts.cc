#include "api/backend/short_mounts.h"

#include <algorithm>

#include "model/spec/mount_text.h"

namespace shoal::api {

Status add_volume_mount(const std::string& text, containers::ContainerSpec& spec) {
  containers::Mount mount = SHOAL_TRY(parse_volume_text(text));
  if (std::ranges::count(text, ':') == 2) mount.set_options_text(text.substr(text.rfind(':') + 1));
  *spec.add_mounts() = std::move(mount);
  return ok_status();
}

Status add_tmpfs_mount(const std::string& target, const std::string& options,
                       containers::ContainerSpec& spec) {
  containers::Mount mount = SHOAL_TRY(parse_tmpfs_text(target, options));
  mount.set_options_text(options);
  *spec.add_mounts() = std::move(mount);
  return ok_status();
}

}  // namespace shoal::api
