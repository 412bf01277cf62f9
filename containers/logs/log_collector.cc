#include "containers/logs/log_collector.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <zlib.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <vector>

#include "base/runtime/program.h"
#include "base/runtime/spawn.h"
#include "base/types/ip.h"
#include "base/types/strings.h"

namespace shoal::worker {
namespace {

constexpr char kHostRoots[] = "/etc/ssl/certs";
constexpr int kConnectMs = 5000;
constexpr int kStallMs = 5000;
constexpr int kAckMs = 60'000;
constexpr int kFirstErrorMs = 100;  // An ICMP error or a TLS alert arrives after a round trip.
constexpr size_t kMaxReplyBytes = 4096;
constexpr size_t kGelfDatagramBytes = 1420;
constexpr size_t kGelfChunkBytes = kGelfDatagramBytes - 12;
constexpr size_t kMaxGelfChunks = 128;

Error socket_error(int number = errno) {
  return number == EMSGSIZE ? invalid_argument(std::strerror(number))
                            : unavailable(std::strerror(number));
}

bool wait_for(int file, short events, int64_t timeout_ms) {
  pollfd ready{file, events, 0};
  int count = 0;
  const int timeout = static_cast<int>(std::min<int64_t>(timeout_ms, INT32_MAX));
  while ((count = poll(&ready, 1, timeout)) < 0 && errno == EINTR) {
  }
  return count > 0;
}

int pending_error(int socket) {
  int number = 0;
  socklen_t size = sizeof number;
  getsockopt(socket, SOL_SOCKET, SO_ERROR, &number, &size);
  return number;
}

// A firewall forgets a silent connection, and then drops its packets. These are Go's times.
void keep_alive(int socket) {
  constexpr int kSeconds = 15;
  const int on = 1;
  if (setsockopt(socket, IPPROTO_TCP, TCP_KEEPIDLE, &kSeconds, sizeof kSeconds) != 0) return;
  setsockopt(socket, IPPROTO_TCP, TCP_KEEPINTVL, &kSeconds, sizeof kSeconds);
  setsockopt(socket, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
}

// openssl has no option for it, so this borrows the first descriptors that the child has opened.
void keep_alive_in(pid_t child) {
  constexpr int kDescriptors = 16;
  const UniqueFd process(static_cast<int>(syscall(SYS_pidfd_open, child, 0)));
  for (int fd = STDERR_FILENO + 1; fd < kDescriptors; ++fd) {
    keep_alive(UniqueFd(static_cast<int>(syscall(SYS_pidfd_getfd, process.get(), fd, 0))).get());
  }
}

// Returns 0 or the number of the error.
template <typename Address>
int connect_socket(UniqueFd& out, int family, int type, const Address& address) {
  out = UniqueFd(socket(family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  keep_alive(out.get());
  if (connect(out.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0)
    return 0;
  if (errno != EINPROGRESS) return errno;
  return wait_for(out.get(), POLLOUT, kConnectMs) ? pending_error(out.get()) : ETIMEDOUT;
}

// `bits` is 15 for zlib's format, and 31 for gzip's.
std::string deflated(std::string text, int level, int bits) {
  z_stream stream{};
  constexpr int kMemoryLevel = 4;  // Messages are short, and larger tables take long to clear.
  if (deflateInit2(&stream, level, Z_DEFLATED, bits, kMemoryLevel, Z_DEFAULT_STRATEGY) != Z_OK) {
    return text;
  }
  std::string out(deflateBound(&stream, text.size()), '\0');
  stream.next_in = reinterpret_cast<Bytef*>(text.data());
  stream.avail_in = static_cast<uInt>(text.size());
  stream.next_out = reinterpret_cast<Bytef*>(out.data());
  stream.avail_out = static_cast<uInt>(out.size());
  deflate(&stream, Z_FINISH);
  out.resize(stream.total_out);
  deflateEnd(&stream);
  return out;
}

std::vector<std::string> tls_command(const LoggerConfig& config) {
  const std::string& host = config["host"];
  const std::string peer = host.find(':') == host.npos ? host : "[" + host + "]";
  std::vector<std::string> words = {"openssl",     "s_client", "-brief",
                                    "-nocommands", "-connect", peer + ":" + config["port"]};
  // decode_log_options() leaves this option out unless it is true.
  if (!config.values.contains("syslog-tls-skip-verify")) {
    const char* const check = Ip::parse(host) ? "-verify_ip" : "-verify_hostname";
    // As in Docker, the CA file may hold any certificate of the chain, and adds to the host's
    // roots.
    words.insert(words.end(), {"-verify_return_error", "-partial_chain", check, host});
    if (!config["syslog-tls-ca-cert"].empty() && access(kHostRoots, F_OK) == 0) {
      words.insert(words.end(), {"-CApath", kHostRoots});
    }
  }
  for (const auto& [key, flag] : {std::pair("syslog-tls-ca-cert", "-CAfile"),
                                  {"syslog-tls-cert", "-cert"},
                                  {"syslog-tls-cert", "-cert_chain"},
                                  {"syslog-tls-key", "-key"}}) {
    if (!config[key].empty()) words.insert(words.end(), {flag, config[key]});
  }
  return words;
}

}  // namespace

Status LogCollector::send(const std::string& message, const std::string& id) {
  const std::chrono::milliseconds lifetime(config_.number("fluentd-async-reconnect-interval"));
  if (lifetime.count() > 0 && std::chrono::steady_clock::now() - connected_at_ > lifetime) finish();
  // A write to a connection that the collector has closed would succeed, and lose the message.
  if (socket_.valid() && wait_for(socket_.get(), POLLRDHUP, 0)) disconnect();
  Status sent = deliver(message, id);
  if (!sent) disconnect();
  return sent;
}

Status LogCollector::deliver(const std::string& message, const std::string& id) {
  const bool is_new = !socket_.valid();
  if (is_new) SHOAL_TRY(connect());
  const bool is_udp = config_["transport"] == "udp";
  const bool chunked = is_udp && config_["driver"] == "gelf";
  SHOAL_TRY(chunked ? write_gelf_datagrams(message, id) : write_all(message));
  if (is_udp && wait_for(socket_.get(), 0, is_new ? kFirstErrorMs : 0)) {
    return socket_error(pending_error(socket_.get()));
  }
  if (config_.number("fluentd-request-ack") == 0) return ok_status();
  const int64_t timeout_ms = config_.number("fluentd-read-timeout");
  return await_text(socket_.get(), id, timeout_ms > 0 ? timeout_ms : kAckMs);
}

Status LogCollector::connect() {
  connected_at_ = std::chrono::steady_clock::now();
  if (config_["transport"] == "tls") return connect_tls();
  if (config_["transport"] != "unix") return connect_ip();
  sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
  config_["host"].copy(address.sun_path, sizeof address.sun_path - 1);
  int error = connect_socket(socket_, AF_UNIX, SOCK_DGRAM, address);
  if (error == EPROTOTYPE) error = connect_socket(socket_, AF_UNIX, SOCK_STREAM, address);
  return error == 0 ? ok_status() : socket_error(error);
}

Status LogCollector::connect_ip() {
  std::string list = config_["host"];
  if (!Ip::parse(list)) {
    const auto found = run_program({"getent", "ahosts", list}, std::chrono::seconds(30), {});
    if (!found) return unavailable("cannot resolve the hostname");
    list = *found;
  }
  // Each line of getent starts with an address, which repeats for each type of socket.
  std::vector<std::string> hosts;
  for (const std::string_view line : split(list, '\n')) {
    const std::string_view host = line.substr(0, line.find(' '));
    if (!std::ranges::contains(hosts, host)) hosts.emplace_back(host);
  }
  const int type = config_["transport"] == "udp" ? SOCK_DGRAM : SOCK_STREAM;
  // UDP cannot tell which address has a listener, so it prefers IPv4, as Docker does.
  if (type == SOCK_DGRAM) {
    std::ranges::stable_partition(hosts, [](auto& host) { return host.find(':') == host.npos; });
  }
  int error = EADDRNOTAVAIL;
  for (const std::string& host : hosts) {
    sockaddr_in v4{};
    sockaddr_in6 v6{};
    v4.sin_family = AF_INET;
    v6.sin6_family = AF_INET6;
    v4.sin_port = v6.sin6_port = htons(static_cast<uint16_t>(config_.number("port")));
    if (inet_pton(AF_INET, host.c_str(), &v4.sin_addr) == 1) {
      error = connect_socket(socket_, AF_INET, type, v4);
    } else if (inet_pton(AF_INET6, host.c_str(), &v6.sin6_addr) == 1) {
      error = connect_socket(socket_, AF_INET6, type, v6);
    }
    if (error == 0) return ok_status();
  }
  return socket_error(error);
}

Status LogCollector::connect_tls() {
  std::array<int, 2> data{};
  std::array<int, 2> errors{};
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, data.data()) != 0) return socket_error();
  socket_ = UniqueFd(data[0]);
  {
    const UniqueFd their_data(data[1]);
    if (pipe2(errors.data(), O_CLOEXEC) != 0) return socket_error();
    tls_errors_ = UniqueFd(errors[0]);
    const UniqueFd their_errors(errors[1]);
    // Replies are discarded. If they piled up unread, the client would stop sending.
    const int error = spawn_process(
        {tls_command(config_), {data[1], SpawnOptions::kDevNull, errors[1]}}, tls_client_);
    if (error != 0) {
      return unavailable(std::string("TLS needs the program openssl: ") + std::strerror(error));
    }
  }
  SHOAL_TRY(await_text(tls_errors_.get(), "CONNECTION ESTABLISHED", kConnectMs));
  keep_alive_in(tls_client_);
  if (!wait_for(socket_.get(), POLLRDHUP, kFirstErrorMs)) return ok_status();
  return unavailable("the collector closed the connection; it may need a client certificate");
}

Status LogCollector::write_all(std::string_view bytes) {
  const int64_t timeout_ms = config_.number("fluentd-write-timeout");
  while (!bytes.empty()) {
    const ssize_t sent = ::send(socket_.get(), bytes.data(), bytes.size(), MSG_DONTWAIT);
    if (sent >= 0) {
      bytes.remove_prefix(static_cast<size_t>(sent));
    } else if (errno != EAGAIN) {
      return socket_error();
    } else if (!wait_for(socket_.get(), POLLOUT, timeout_ms > 0 ? timeout_ms : kStallMs)) {
      if (timeout_ms > 0) return socket_error(ETIMEDOUT);
      on_stall_();
    }
  }
  return ok_status();
}

Status LogCollector::write_gelf_datagrams(const std::string& message, const std::string& id) {
  const std::string& type = config_["gelf-compression-type"];
  const int level = static_cast<int>(config_.number("gelf-compression-level", Z_BEST_SPEED));
  const std::string all =
      type == "none" ? message : deflated(message, level, type == "zlib" ? 15 : 31);
  if (all.size() <= kGelfDatagramBytes) return write_all(all);
  const size_t count = (all.size() + kGelfChunkBytes - 1) / kGelfChunkBytes;
  if (count > kMaxGelfChunks) return socket_error(EMSGSIZE);
  const uint64_t hash = std::hash<std::string>()(id);
  std::string header = "\x1e\x0f";
  for (unsigned shift = 0; shift < 64; shift += 8) header += static_cast<char>(hash >> shift);
  for (size_t i = 0; i < count; ++i) {
    SHOAL_TRY(write_all(header + static_cast<char>(i) + static_cast<char>(count) +
                        all.substr(i * kGelfChunkBytes, kGelfChunkBytes)));
  }
  return ok_status();
}

// Reads from the collector or from the TLS client until `text` has arrived.
Status LogCollector::await_text(int file, std::string_view text, int64_t timeout_ms) const {
  std::string reply;
  std::array<char, 512> chunk{};
  const auto start = std::chrono::steady_clock::now();
  while (reply.find(text) == reply.npos) {
    const int64_t left_ms =
        timeout_ms - (std::chrono::steady_clock::now() - start) / std::chrono::milliseconds(1);
    if (!wait_for(file, POLLIN, std::max<int64_t>(left_ms, 0))) return socket_error(ETIMEDOUT);
    const ssize_t size = read(file, chunk.data(), chunk.size());
    if (size <= 0 || reply.size() > kMaxReplyBytes) {
      if (file == socket_.get()) return unavailable("the collector sent no acknowledgement");
      return unavailable("TLS failed: " + reply.substr(0, reply.rfind('\n')));
    }
    reply.append(chunk.data(), static_cast<size_t>(size));
  }
  return ok_status();
}

void LogCollector::finish() {
  shutdown(socket_.get(), SHUT_WR);
  if (tls_client_ > 0) wait_for(tls_errors_.get(), 0, kStallMs);
  disconnect();
}

void LogCollector::disconnect() {
  socket_ = UniqueFd();
  if (tls_client_ <= 0) return;
  kill(tls_client_, SIGKILL);
  waitpid(std::exchange(tls_client_, 0), nullptr, 0);
}

}  // namespace shoal::worker
