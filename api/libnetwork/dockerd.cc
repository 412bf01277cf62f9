#include "api/libnetwork/dockerd.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>

#include "api/docker/http/connection.h"
#include "base/runtime/files.h"
#include "base/types/format.h"
#include "base/types/number.h"
#include "base/types/strings.h"

namespace shoal::api::libnetwork {
namespace {

namespace fs = std::filesystem;

// A container that publishes every port takes about a third of this.
constexpr size_t kMaxResponseBytes = 32U << 20;

std::string proc_path(int pid, const char* name) {
  return "/proc/" + std::to_string(pid) + "/" + name;
}

// The kernel would resolve the usual link from /var/run to /run in this process's root.
std::string path_in_process(int pid, const std::string& path) {
  if (!path.starts_with('/')) return proc_path(pid, "cwd/") + path;
  const std::string root = proc_path(pid, "root");
  std::error_code error;
  const bool linked = path.starts_with("/var/run/") && fs::is_symlink(root + "/var/run", error);
  return root + (linked ? path.substr(std::strlen("/var")) : path);
}

// The entries of /proc come and go, so errors only end the list.
std::vector<fs::path> list_directory(const std::string& path) {
  std::vector<fs::path> entries;
  std::error_code error;
  for (fs::directory_iterator at(path, error), end; !error && at != end; at.increment(error)) {
    entries.push_back(at->path());
  }
  return entries;
}

std::string link_target(const fs::path& link) {
  std::error_code error;
  return fs::read_symlink(link, error).string();
}

Error unreachable(const Dockerd& dockerd) {
  const std::string reason = std::strerror(errno);
  return unavailable("cannot connect to dockerd's API at " + dockerd.socket + ": " + reason);
}

Result<UniqueFd> connect_to(const Dockerd& dockerd) {
  // The path through /proc may be too long for a socket address.
  const UniqueFd file(open(dockerd.address.c_str(), O_PATH | O_CLOEXEC));
  if (!file.valid()) return unreachable(dockerd);
  const std::string path = "/proc/self/fd/" + std::to_string(file.get());
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  path.copy(address.sun_path, sizeof address.sun_path - 1);
  UniqueFd fd(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (connect(fd.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) != 0) {
    return unreachable(dockerd);
  }
  ucred peer{};
  socklen_t size = sizeof peer;
  if (getsockopt(fd.get(), SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 && peer.pid == getpid()) {
    return invalid_argument(dockerd.socket +
                            " is Shoal's own Docker API: set dockerd-socket in shoald.toml to "
                            "dockerd's socket");
  }
  return fd;
}

}  // namespace

std::string instance_of(int pid) {
  constexpr size_t kFieldsToStartTime = 20;  // counted from the end of the command's name
  constexpr size_t kBootIdDigits = 8;
  const Result<std::string> stat = read_file(proc_path(pid, "stat"));
  if (!stat) return {};
  const auto fields = split_words(std::string_view(*stat).substr(stat->rfind(')') + 1));
  if (fields.size() < kFieldsToStartTime || fields[0] == "Z") return {};
  const Result<std::string> boot = read_file("/proc/sys/kernel/random/boot_id");
  return format("{}-{}-{}", boot ? boot->substr(0, kBootIdDigits) : "", pid,
                fields[kFieldsToStartTime - 1]);
}

std::optional<std::string> choose_api_socket(const std::string& table,
                                             const std::set<std::string>& inodes) {
  std::optional<std::string> chosen;
  for (const std::string_view line : split(table, '\n')) {
    // The columns are Num, RefCount, Protocol, Flags, Type, St, Inode and Path.
    const std::vector<std::string_view> fields = split_words(line);
    const bool listens = fields.size() > 7 && fields[3] == "00010000";
    if (!listens || !inodes.contains(std::string(fields[6]))) continue;
    std::string path(fields[7].begin(), line.end());  // It may have spaces.
    if (path.starts_with('@')) continue;
    if (path.ends_with("/docker.sock")) return path;
    // dockerd's other sockets are below its --exec-root.
    const std::string directory = fs::path(path).parent_path().filename();
    if (path.ends_with("/metrics.sock") || directory == "libnetwork" || directory == "swarm") {
      continue;
    }
    if (!chosen || path < *chosen) chosen = path;
  }
  return chosen;
}

Result<Dockerd> locate_dockerd(int pid, const std::string& configured) {
  Dockerd dockerd{pid, instance_of(pid), configured, configured};
  if (!configured.empty()) return dockerd;
  constexpr std::string_view kPrefix = "socket:[";
  std::set<std::string> inodes;
  for (const fs::path& descriptor : list_directory(proc_path(pid, "fd"))) {
    const std::string target = link_target(descriptor);
    if (!target.starts_with(kPrefix)) continue;
    inodes.insert(target.substr(kPrefix.size(), target.size() - kPrefix.size() - 1));
  }
  const Result<std::string> table = read_file(proc_path(pid, "net/unix"));
  const std::optional<std::string> path = choose_api_socket(table ? *table : "", inodes);
  if (!path) {
    return not_found(
        "shoald needs dockerd's API for the names of networks and containers, but "
        "found no Unix socket of process " +
        std::to_string(pid) +
        ": start dockerd with -H unix://PATH, or set dockerd-socket in shoald.toml");
  }
  dockerd.socket = *path;
  dockerd.address = path_in_process(pid, *path);
  return dockerd;
}

std::vector<int> running_dockerds() {
  const std::string own = link_target("/proc/self/ns/net");
  std::vector<int> pids;
  for (const fs::path& entry : list_directory("/proc")) {
    const auto pid = parse_number<int>(entry.filename().native());
    if (!pid) continue;
    const Result<std::string> command = read_file(entry / "comm");
    if (command && command->starts_with("dockerd") && link_target(entry / "ns/net") == own) {
      pids.push_back(*pid);
    }
  }
  return pids;
}

bool has_namespace(const Dockerd& dockerd, const std::string& path) {
  struct statfs found{};
  const std::string visible = dockerd.pid == 0 ? path : path_in_process(dockerd.pid, path);
  return !path.empty() && statfs(visible.c_str(), &found) == 0 && found.f_type == NSFS_MAGIC;
}

int milliseconds_until(Instant deadline) {
  if (deadline == Instant::max()) return -1;
  const Duration left = std::max(deadline - docker::monotonic_now(), Duration());
  return static_cast<int>(std::chrono::ceil<std::chrono::milliseconds>(left).count());
}

DockerRequest::DockerRequest(UniqueFd socket)
    : socket_(std::move(socket)), response_({.max_header_bytes = kMaxResponseBytes}) {}

Result<DockerRequest> DockerRequest::send(const Dockerd& dockerd, const std::string& target) {
  UniqueFd fd = SHOAL_TRY(connect_to(dockerd));
  // With HTTP/1.0 a response is not chunked, and it ends with the connection. Without a version in
  // the path, every release of Docker answers in its own newest format.
  const std::string request = encode_request(
      {.method = "GET", .target = target, .headers = {{"Host", "docker"}}, .http_1_0 = true});
  if (::send(fd.get(), request.data(), request.size(), MSG_NOSIGNAL) !=
      static_cast<ssize_t>(request.size())) {
    return unreachable(dockerd);
  }
  return DockerRequest(std::move(fd));
}

Result<bool> DockerRequest::receive() {
  std::array<char, 16384> buffer{};
  const ssize_t size = read(socket_.get(), buffer.data(), buffer.size());
  if (size < 0 && (errno == EAGAIN || errno == EINTR)) return false;
  if (size < 0) return unavailable("dockerd closed the connection");
  const Status parsed = response_.receive({buffer.data(), static_cast<size_t>(size)});
  if (!parsed && parsed.error().code == ErrorClass::kDataLoss) {
    return data_loss("dockerd's response is not HTTP");
  }
  if (!parsed || response_.buffered_bytes() > kMaxResponseBytes) {
    return data_loss("dockerd's response is too large");
  }
  return size == 0;
}

std::optional<std::string> DockerRequest::take_line() {
  std::string& body = response_.body();
  const size_t end = body.find('\n');
  if (end == std::string::npos) return std::nullopt;
  std::string line = body.substr(0, end);
  body.erase(0, end + 1);
  return line;
}

Result<docker::JsonInput> DockerRequest::json() const {
  if (response_.body().empty()) return unavailable("dockerd closed the connection");
  Result<docker::JsonInput> body = docker::JsonInput::parse(response_.body());
  if (status() == 200) return body;
  const std::string message = body ? (*body)["message"].string() : "";
  // Another program's 404 must not pass for the news that a network is gone.
  if (status() == 404 && !message.empty() && message != "page not found") return not_found(message);
  return unavailable("dockerd answered with status " + std::to_string(status()) + ": " + message);
}

Result<docker::JsonInput> DockerRequest::wait(Duration timeout, int stop) {
  const Instant deadline = docker::monotonic_now() + timeout;
  while (true) {
    std::array<pollfd, 2> fds{{{socket_.get(), POLLIN, 0}, {stop, POLLIN, 0}}};
    if (poll(fds.data(), fds.size(), milliseconds_until(deadline)) == 0) {
      return deadline_exceeded("dockerd's API did not answer in time");
    }
    if (fds[1].revents != 0) return unavailable("shoald is stopping");
    if (SHOAL_TRY(receive())) return json();
  }
}

}  // namespace shoal::api::libnetwork
