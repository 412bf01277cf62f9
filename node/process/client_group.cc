#include "node/process/client_group.h"

#include <grp.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <vector>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/types/number.h"
#include "model/quote.h"

namespace shoal::node {
namespace {

namespace fs = std::filesystem;

constexpr mode_t kPrivateDirectory = 0700;
constexpr mode_t kSharedDirectory = 0710;
constexpr mode_t kSharedFile = 0660;
constexpr auto kSameOwner = static_cast<uid_t>(-1);
constexpr auto kInvalidGroup = static_cast<gid_t>(-1);
// A group's entry includes the names of all its members.
constexpr size_t kMaxGroupEntry = 16U << 20;

Result<gid_t> look_up_group(const std::string& name) {
  std::vector<char> buffer(4096);
  group entry{};
  group* found = nullptr;
  const auto look_up = [&] {
    return getgrnam_r(name.c_str(), &entry, buffer.data(), buffer.size(), &found);
  };
  int code = look_up();
  for (; code == ERANGE && buffer.size() < kMaxGroupEntry; code = look_up()) {
    buffer.resize(buffer.size() * 2);
  }
  if (found != nullptr) return found->gr_gid;
  if (const auto id = parse_number<gid_t>(name); id && *id != kInvalidGroup) return *id;
  if (code != 0 && code != ENOENT) {
    return unavailable("cannot look up group " + quote_input(name) + ": " + std::strerror(code));
  }
  return not_found("group " + quote_input(name) +
                   " not found: create it with `groupadd --system`, or choose another group");
}

Status set_group_and_mode(const std::string& path, gid_t id, mode_t mode) {
  if (chown(path.c_str(), kSameOwner, id) == 0 && chmod(path.c_str(), mode) == 0) {
    return ok_status();
  }
  const std::string reason = std::strerror(errno);
  return permission_denied("cannot give group " + std::to_string(id) + " access to " + path + ": " +
                           reason);
}

// Returns 0 if `path` does not exist.
mode_t permissions_of(const std::string& path) {
  struct stat found{};
  return stat(path.c_str(), &found) == 0 ? found.st_mode & 07777 : 0;
}

// Returns `top` and the directories between `top` and `path`, or nothing if `path` is elsewhere.
std::vector<fs::path> directories_down_to(const fs::path& top, const fs::path& path) {
  const fs::path relative = path.lexically_normal().lexically_relative(top.lexically_normal());
  if (relative.empty() || *relative.begin() == "..") return {};
  std::vector<fs::path> directories = {top};
  for (const fs::path& part : relative.parent_path()) {
    directories.push_back(directories.back() / part);
  }
  return directories;
}

}  // namespace

Result<ClientGroup> ClientGroup::find(const std::optional<std::string>& group, Paths paths,
                                      const char* usual) {
  if (group && group->empty()) return ClientGroup(std::nullopt, false, std::move(paths));
  const Result<gid_t> id = look_up_group(group.value_or(usual));
  if (id) return ClientGroup(*id, group.has_value(), std::move(paths));
  if (group) return id.error();
  if (id.error().code != ErrorClass::kNotFound) {
    log::warn("shoald", "only root can use the socket error={}", id.error().message);
  }
  return ClientGroup(std::nullopt, false, std::move(paths));
}

// The default group must not break a daemon that cannot use it, as in a user namespace.
Status ClientGroup::grant(const std::string& path, mode_t mode) const {
  Status granted = set_group_and_mode(path, *id_, mode);
  if (granted || required_) return granted;
  log::warn("shoald", "only root has access to a file error={}", granted.error().message);
  return ok_status();
}

Status ClientGroup::share_file(const std::string& path) const {
  return id_ ? grant(path, kSharedFile) : ok_status();
}

// A directory with any other mode is open already, or the administrator chose its mode.
Status ClientGroup::share_directory(const std::string& path) const {
  const mode_t mode = permissions_of(path);
  if (mode != kPrivateDirectory && mode != kSharedDirectory) return ok_status();
  if (id_) return grant(path, kSharedDirectory);
  if (mode == kPrivateDirectory) return ok_status();
  return set_group_and_mode(path, getegid(), kPrivateDirectory);
}

Status ClientGroup::prepare_directories() const {
  // A private directory that shoald did not create, such as /root, must stay private.
  const std::string socket_dir = fs::path(paths_.socket).parent_path();
  const mode_t mode = permissions_of(socket_dir);
  if (!socket_dir.empty() && (mode == 0 || mode == kSharedDirectory)) {
    SHOAL_TRY(make_directories(socket_dir));
    SHOAL_TRY(share_directory(socket_dir));
  }
  std::vector<fs::path> directories = directories_down_to(paths_.run_dir, paths_.socket);
  directories.emplace_back(paths_.run_dir);  // It holds the Docker API's socket.
  for (const std::string& top : {paths_.state_dir, paths_.run_dir}) {
    for (const fs::path& each : directories_down_to(top, paths_.containers_dir)) {
      directories.push_back(each);
    }
  }
  directories.emplace_back(paths_.containers_dir);
  for (const fs::path& directory : directories) SHOAL_TRY(share_directory(directory));
  return ok_status();
}

Status ClientGroup::admit_to_run_dir(const ClientGroup& other) const {
  constexpr char kAttribute[] = "system.posix_acl_access";
  constexpr auto kNoId = static_cast<uint32_t>(ACL_UNDEFINED_ID);
  const char* const path = paths_.run_dir.c_str();
  const mode_t mode = permissions_of(path);
  if (mode != kPrivateDirectory && mode != kSharedDirectory) return ok_status();
  const auto passes = [](bool admitted) -> uint16_t { return admitted ? ACL_EXECUTE : 0; };
  // The kernel's format is little-endian, as are all supported processors.
  const struct {
    posix_acl_xattr_header header;
    std::array<posix_acl_xattr_entry, 5> entries;
  } acl{{POSIX_ACL_XATTR_VERSION},
        {{{ACL_USER_OBJ, ACL_READ | ACL_WRITE | ACL_EXECUTE, kNoId},
          {ACL_GROUP_OBJ, passes(id_.has_value()), kNoId},
          {ACL_GROUP, passes(other.id_.has_value()), other.id_.value_or(0)},
          {ACL_MASK, passes(id_ || other.id_), kNoId},
          {ACL_OTHER, 0, kNoId}}}};
  auto present = acl.entries;
  std::array<char, sizeof acl> bytes{};
  const ssize_t size = getxattr(path, kAttribute, bytes.data(), bytes.size());
  const bool absent = size < 0 && errno != ERANGE;
  std::memcpy(present.data(), bytes.data() + sizeof acl.header, sizeof present);
  // An ACL of another shape is the administrator's.
  if (absent ? !other.id_ : present[2].e_tag != ACL_GROUP) return ok_status();
  if (setxattr(path, kAttribute, &acl, sizeof acl, 0) == 0) return ok_status();
  return permission_denied("cannot set an ACL on " + paths_.run_dir + ": " + std::strerror(errno));
}

Status ClientGroup::share_socket(const std::string& socket) const { return share_file(socket); }

Status ClientGroup::share_pipe(const std::string& pipe) const {
  if (!id_) return ok_status();
  for (const fs::path& directory : directories_down_to(paths_.containers_dir, pipe)) {
    SHOAL_TRY(share_directory(directory));
  }
  return share_file(pipe);
}

}  // namespace shoal::node
