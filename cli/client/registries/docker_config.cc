#include "cli/client/registries/docker_config.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <boost/json/serialize.hpp>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>

#include "base/codec/json.h"
#include "base/runtime/unique_fd.h"

namespace shoal::cli {
namespace {

constexpr size_t kMaxDockerConfigBytes = 16U << 20;

Error config_file_error(const std::string& action, const std::string& path, int error) {
  const std::string message = "cannot " + action + " " + path + ": " + std::strerror(error);
  return error == EACCES || error == EPERM ? permission_denied(message) : internal_error(message);
}

// Indents objects with tabs, as Docker does.
// NOLINTNEXTLINE(misc-no-recursion): parse_json() limits the depth.
std::string indented_json(const boost::json::value& value, const std::string& indent) {
  const boost::json::object* object = value.if_object();
  if (object == nullptr || object->empty()) return boost::json::serialize(value);
  std::string out = "{";
  for (const auto& member : *object) {
    out += (out.size() == 1 ? "\n\t" : ",\n\t") + indent;
    out += boost::json::serialize(member.key()) + ": ";
    out += indented_json(member.value(), indent + "\t");
  }
  return out + "\n" + indent + "}";
}

Status replace_config_file(const std::string& path, std::string_view text) {
  std::string temporary = path + ".XXXXXX";
  const UniqueFd file(mkostemp(temporary.data(), O_CLOEXEC));  // with mode 0600
  if (!file.valid()) return config_file_error("write", path, errno);
  // Under `sudo -E`, root edits a user's file.
  struct stat old{};
  const bool keeps_owner = geteuid() != 0 || stat(path.c_str(), &old) != 0 ||
                           fchown(file.get(), old.st_uid, old.st_gid) == 0;
  ssize_t written = 0;
  while (keeps_owner && !text.empty() &&
         (written = write(file.get(), text.data(), text.size())) > 0) {
    text.remove_prefix(static_cast<size_t>(written));
  }
  if (text.empty() && fsync(file.get()) == 0 && rename(temporary.c_str(), path.c_str()) == 0) {
    return ok_status();
  }
  const int error = errno;
  unlink(temporary.c_str());
  return config_file_error("write", path, error);
}

// Follows symbolic links, also to a file that does not exist yet.
std::filesystem::path link_target(std::filesystem::path path) {
  constexpr int kMaxLinks = 40;  // as the kernel's limit
  std::error_code error;
  for (int links = 0; links < kMaxLinks; ++links) {
    const std::filesystem::path target = std::filesystem::read_symlink(path, error);
    if (error) break;
    path = path.parent_path() / target;
  }
  return path;
}

}  // namespace

std::string docker_config_path() {
  const char* const directory = std::getenv("DOCKER_CONFIG");
  if (directory != nullptr && *directory != '\0') return std::string(directory) + "/config.json";
  const char* const home = std::getenv("HOME");
  return home != nullptr && *home != '\0' ? std::string(home) + "/.docker/config.json" : "";
}

Result<boost::json::object> read_docker_config(const std::string& path) {
  const UniqueFd file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!file.valid()) {
    if (errno == ENOENT || errno == ENOTDIR) return boost::json::object();
    return config_file_error("read", path, errno);
  }
  std::string text;
  std::array<char, 4096> buffer{};
  while (const ssize_t size = read(file.get(), buffer.data(), buffer.size())) {
    if (size < 0) return config_file_error("read", path, errno);
    text.append(buffer.data(), static_cast<size_t>(size));
    if (text.size() > kMaxDockerConfigBytes) return invalid_argument(path + " exceeds 16 MiB");
  }
  constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";
  if (text.starts_with(kByteOrderMark)) text.erase(0, kByteOrderMark.size());
  if (text.find_first_not_of(" \t\r\n") == std::string::npos) return boost::json::object();
  auto parsed = parse_json(text);
  if (parsed && parsed->is_object()) return std::move(parsed->get_object());
  return invalid_argument("cannot parse " + path + " (" +
                          (parsed ? "expected a JSON object" : parsed.error().message) +
                          "): correct the file");
}

Status edit_docker_config(const std::string& path,
                          const std::function<Status(boost::json::object&)>& edit) {
  if (path.empty()) {
    return invalid_argument("cannot store credentials: set HOME or DOCKER_CONFIG to a directory");
  }
  const std::filesystem::path target = link_target(path);
  const std::filesystem::path directory = target.parent_path();
  std::error_code error;
  if (std::filesystem::create_directories(directory, error)) {
    std::filesystem::permissions(directory, std::filesystem::perms::owner_all, error);
  }
  if (error) return config_file_error("create", directory, error.value());
  const UniqueFd lock(open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!lock.valid()) return config_file_error("open", directory, errno);
  // NFS cannot lock a directory. The edit then proceeds without a lock, as Docker's always does.
  (void)flock(lock.get(), LOCK_EX);
  boost::json::object config = SHOAL_TRY(read_docker_config(target));
  SHOAL_TRY(edit(config));
  return replace_config_file(target, indented_json(std::move(config), "") + "\n");
}

}  // namespace shoal::cli
