#include "node/storage/storage_archive.h"

#include <linux/limits.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <functional>
#include <thread>
#include <vector>

#include "base/codec/text.h"
#include "base/crypto/crypto.h"
#include "base/runtime/file_tree.h"
#include "base/runtime/program.h"
#include "base/runtime/thread_start.h"
#include "base/runtime/unique_fd.h"
#include "base/types/format.h"
#include "base/types/strings.h"

namespace shoal::node {
namespace {

constexpr std::chrono::hours kMaxArchiveTime(24 * 7);
// The other node is silent while it scans a large tree, or while tar reads a large sparse file.
constexpr std::chrono::minutes kMaxArchiveSilence(30);
constexpr size_t kArchiveChunk = size_t{256} << 10;

Error broken_transfer(const Error& cause) {
  return data_loss("the transfer between the nodes has ended: " + cause.message);
}

// `redirection` connects tar to a socket, and `pump` serves the other end until either is done.
Status run_tar(const char* redirection, const std::vector<std::string>& arguments,
               const std::stop_token& stop, const std::function<Status(int)>& pump) {
  std::array<int, 2> ends{};
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0) {
    return internal_error(format("cannot create a socket: {}", std::strerror(errno)));
  }
  const UniqueFd ours(ends[0]);
  const UniqueFd theirs(ends[1]);
  std::vector<std::string> words = {"sh",
                                    "-c",
                                    format("exec tar \"$@\" {}", redirection),
                                    "sh",
                                    "--file=-",
                                    "--blocking-factor=128",
                                    "--numeric-owner",
                                    "--xattrs",
                                    "--xattrs-include=*",
                                    "--no-unquote",
                                    "--warning=no-timestamp",
                                    "--warning=no-file-ignored"};  // No archive has sockets.
  words.insert(words.end(), arguments.begin(), arguments.end());
  std::string complaint;
  ProgramOptions options{.name = "tar", .inherited = {theirs.get()}};
  options.is_fatal = [&complaint](std::string_view line) {
    complaint = line;
    return true;
  };
  Status ran;
  const auto run = [&] {
    const Result<std::string> done = run_program(words, kMaxArchiveTime, stop, options);
    if (!done) ran = done.error();
    shutdown(theirs.get(), SHUT_RDWR);
  };
  std::jthread tar;
  if (!try_start_thread([&] { tar = std::jthread(run); })) return thread_refused();
  const Status pumped = pump(ours.get());
  shutdown(ours.get(), SHUT_RDWR);
  tar.join();
  SHOAL_TRY(pumped);
  if (!complaint.empty()) return internal_error(complaint);
  return ran;
}

// Returns false if tar has ended.
bool feed_tar(int socket, std::string_view data) {
  while (!data.empty()) {
    const ssize_t sent = ::send(socket, data.data(), data.size(), MSG_NOSIGNAL);
    if (sent < 0 && errno != EINTR) return false;
    if (sent > 0) data.remove_prefix(static_cast<size_t>(sent));
  }
  return true;
}

// A security module adds attributes of its own to new files, and XFS shows each ACL twice.
bool is_compared_attribute(std::string_view name) {
  return name.starts_with("user.") || name.starts_with("system.posix_acl_") ||
         name == "security.capability" ||
         (name.starts_with("trusted.") && !name.starts_with("trusted.SGI_ACL_"));
}

// The sum does not depend on the order of files and attributes.
class AttributeSum {
 public:
  Status add(const std::string& path, std::string_view relative) {
    const ssize_t listed = llistxattr(path.c_str(), names_.data(), names_.size());
    if (listed < 0) return errno == ENOTSUP ? ok_status() : failure(path);
    for (const std::string_view name :
         split(std::string_view(names_.data(), static_cast<size_t>(listed)), '\0')) {
      if (!is_compared_attribute(name)) continue;
      const std::string key(name);
      const ssize_t size = lgetxattr(path.c_str(), key.c_str(), value_.data(), value_.size());
      if (size < 0) return failure(path);
      const std::string_view value(value_.data(), static_cast<size_t>(size));
      const std::string entry = format("{}\n{}\n{}", relative, key, value);
      const crypto::Sha256 hash = crypto::sha256(as_bytes(entry));
      for (size_t i = 0; i < hash.size(); ++i) sum_[i] ^= hash[i];
    }
    return ok_status();
  }
  std::string text() const { return to_hex(sum_); }

 private:
  static Status failure(const std::string& path) {
    return internal_error(
        format("cannot read the attributes of {}: {}", path, std::strerror(errno)));
  }

  std::string names_ = std::string(XATTR_LIST_MAX, '\0');
  std::string value_ = std::string(XATTR_SIZE_MAX, '\0');
  crypto::Sha256 sum_{};
};

}  // namespace

Status StorageChannel::send(std::string_view message) const {
  const Status sent = stream.send(message, Duration(kMaxArchiveSilence));
  if (!sent) return broken_transfer(sent.error());
  return ok_status();
}

Result<std::string> StorageChannel::receive() const {
  Result<std::string> message = stream.receive(Duration(kMaxArchiveSilence));
  if (!message) return broken_transfer(message.error());
  return message;
}

Status send_archive(const std::string& path, const StorageChannel& channel) {
  const auto pump = [&channel](int socket) -> Status {
    std::string chunk(kArchiveChunk, '\0');
    while (true) {
      const ssize_t size = recv(socket, chunk.data(), chunk.size(), MSG_WAITALL);
      if (size < 0 && errno == EINTR) continue;
      if (size <= 0) return ok_status();
      SHOAL_TRY(channel.send(std::string_view(chunk.data(), static_cast<size_t>(size))));
      channel.bytes += static_cast<uint64_t>(size);
    }
  };
  const std::filesystem::path source = path;
  std::error_code error;
  const bool is_file = !std::filesystem::is_directory(source, error);
  const std::vector<std::string> arguments = {
      "--create", "--format=posix",
      "--sparse", "--directory=" + (is_file ? source.parent_path().string() : path),
      "--",       is_file ? "./" + source.filename().string() : std::string(".")};
  SHOAL_TRY(run_tar(">&3", arguments, channel.stop, pump));
  return channel.send("");
}

Status receive_archive(const std::string& directory, const StorageChannel& channel) {
  bool ended = false;
  const auto pump = [&](int socket) -> Status {
    while (!ended) {
      const std::string chunk = SHOAL_TRY(channel.receive());
      channel.bytes += chunk.size();
      ended = chunk.empty();
      if (!feed_tar(socket, chunk)) break;
    }
    return ok_status();
  };
  const std::vector<std::string> arguments = {"--extract", "--same-permissions", "--same-owner",
                                              "--directory=" + directory};
  SHOAL_TRY(run_tar("<&3", arguments, channel.stop, pump));
  // tar need not read the padding of its archive.
  while (!ended) ended = SHOAL_TRY(channel.receive()).empty();
  return ok_status();
}

Result<std::string> storage_digest(const std::string& path, const std::stop_token& stop) {
  struct stat root{};
  if (lstat(path.c_str(), &root) != 0) {
    return internal_error(format("cannot read {}: {}", path, std::strerror(errno)));
  }
  const bool is_file = !S_ISDIR(root.st_mode);
  const FileTree tree = SHOAL_TRY(scan_tree(path, stop));
  AttributeSum attributes;
  SHOAL_TRY(attributes.add(path, ""));
  std::error_code error;
  std::filesystem::recursive_directory_iterator entry;
  if (!is_file) entry = std::filesystem::recursive_directory_iterator(path, error);
  for (; !error && entry != std::default_sentinel; entry.increment(error)) {
    if (stop.stop_requested()) return unavailable("the scan of " + path + " was canceled");
    const std::string& name = entry->path().native();
    std::error_code dangling;
    if (!entry->is_symlink(dangling) && entry->is_socket(dangling)) continue;
    SHOAL_TRY(attributes.add(name, std::string_view(name).substr(path.size())));
  }
  if (error) return internal_error(format("cannot read {}: {}", path, error.message()));
  return format("{} {} {} {} {} {}", tree.listing, root.st_mode, root.st_uid, root.st_gid,
                is_file ? root.st_size : 0, attributes.text());
}

}  // namespace shoal::node
