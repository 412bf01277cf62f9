#include "containers/host/host_devices.h"

#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <filesystem>

#include "model/quote.h"
#include "model/spec/mount_rules.h"

namespace shoal::worker {
namespace {

// Appends nothing if `source` is not a device.
void append_device(const std::string& source, const std::string& target, const std::string& access,
                   std::vector<OciDevice>& out) {
  struct stat found{};
  if (stat(source.c_str(), &found) != 0 || !(S_ISCHR(found.st_mode) || S_ISBLK(found.st_mode))) {
    return;
  }
  out.push_back({clean_path(target), S_ISBLK(found.st_mode), major(found.st_rdev),
                 minor(found.st_rdev), found.st_mode & 0777, found.st_uid, found.st_gid, access});
}

Status append_devices(const containers::Device& device, std::vector<OciDevice>& out) {
  namespace fs = std::filesystem;
  const std::string context = "cannot add device " + quote_input(device.host_path()) + ": ";
  std::error_code error;
  const fs::path source = fs::canonical(device.host_path(), error);
  if (error) return invalid_argument(context + error.message());
  const fs::path target =
      device.container_path().empty() ? device.host_path() : device.container_path();
  const std::string access = device.permissions().empty() ? "rwm" : device.permissions();
  const size_t before = out.size();
  append_device(source, target, access, out);
  for (fs::recursive_directory_iterator at(source, error), end; at != end; at.increment(error)) {
    std::error_code ignored;
    if (at->is_symlink(ignored)) continue;
    append_device(at->path(), target / at->path().lexically_relative(source), access, out);
  }
  if (out.size() > before) return ok_status();
  return invalid_argument(context + "it is neither a device nor a directory with devices");
}

}  // namespace

Result<std::vector<OciDevice>> requested_devices(const containers::ContainerSpec& spec) {
  std::vector<OciDevice> out;
  for (const containers::Device& device : spec.devices()) SHOAL_TRY(append_devices(device, out));
  return out;
}

}  // namespace shoal::worker
