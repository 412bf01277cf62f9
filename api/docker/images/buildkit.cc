#include "api/docker/images/buildkit.h"

#include <poll.h>
#include <unistd.h>

#include <array>
#include <cerrno>

#include "base/runtime/files.h"
#include "base/types/strings.h"

namespace shoal::api::docker {
namespace {

constexpr std::string_view kNoBuildKit =
    "Shoal has no BuildKit: set DOCKER_BUILDKIT=0 in the environment, or use `shoal build`";

// Only the command line shows whether a client takes the result out of the builder. Compose does,
// and it links buildx, or runs it with a file of this name.
bool exports_its_build(int pid) {
  const auto command = read_file("/proc/" + std::to_string(pid) + "/cmdline");
  if (!command) return false;
  if (command->substr(0, command->find('\0')).ends_with("docker-compose") ||
      command->find("/compose-build-metadataFile-") != std::string::npos) {
    return true;
  }
  for (const std::string_view word : split(*command, '\0')) {
    if (word.ends_with("=false")) continue;
    const std::string_view flag = word.substr(0, word.find('='));
    if (flag == "--load" || flag == "--push" || flag == "--output" || flag == "-o") return true;
  }
  return false;
}

// Appends to the buffer until it holds `size` bytes. Returns false if the connection ends first.
bool receive_at_least(Hijacked& client, size_t size) {
  std::array<char, 4096> chunk{};
  while (client.buffered.size() < size) {
    std::array<pollfd, 2> ready{{{client.socket, POLLIN, 0}, {client.stopping, POLLIN, 0}}};
    poll(ready.data(), ready.size(), -1);
    const ssize_t got = read(client.socket, chunk.data(), chunk.size());
    if (ready[1].revents != 0 || got == 0) return false;
    if (got < 0 && errno != EAGAIN && errno != EINTR) return false;
    if (got > 0) client.buffered.append(chunk.data(), static_cast<size_t>(got));
  }
  return true;
}

// A frame of HTTP/2 (RFC 9113, section 4.1), with a payload of less than 256 bytes.
std::string http2_frame(char type, char flags, const std::string& stream,
                        const std::string& payload) {
  return std::string{0, 0, static_cast<char>(payload.size()), type, flags} + stream + payload;
}

// A header that HPACK does not index (RFC 7541, section 6.2.2). Each text is under 127 bytes.
std::string hpack_literal(std::string_view name, std::string_view value) {
  std::string out{0, static_cast<char>(name.size())};
  return out.append(name).append(1, static_cast<char>(value.size())).append(value);
}

}  // namespace

Status hold_buildkit_session(Exchange& exchange) {
  Hijacked client = SHOAL_TRY(exchange.hijack(""));
  while (receive_at_least(client, 1)) client.buffered.clear();
  return ok_status();
}

Status refuse_buildkit_calls(Exchange& exchange) {
  constexpr size_t kPrefaceBytes = 24;
  constexpr size_t kHeadBytes = 9;
  constexpr char kHeaders = 1;
  constexpr char kSettings = 4;
  constexpr char kAck = 1;
  constexpr char kEndStreamAndHeaders = 5;
  if (exchange.header("Upgrade") != "h2c" || exports_its_build(exchange.peer_pid())) {
    return unimplemented(std::string(kNoBuildKit));
  }
  Hijacked client = SHOAL_TRY(exchange.hijack(""));
  if (!receive_at_least(client, kPrefaceBytes)) return ok_status();
  std::string& input = client.buffered;
  input.erase(0, kPrefaceBytes);
  const std::string no_stream(4, '\0');
  SHOAL_TRY(exchange.write(http2_frame(kSettings, 0, no_stream, "") +
                           http2_frame(kSettings, kAck, no_stream, "")));
  // gRPC's status 9 is FAILED_PRECONDITION.
  const std::string refusal =
      hpack_literal(":status", "200") + hpack_literal("content-type", "application/grpc") +
      hpack_literal("grpc-status", "9") + hpack_literal("grpc-message", kNoBuildKit);
  // No frame is as large as 64 KiB unless the server allows it.
  while (receive_at_least(client, kHeadBytes) && input[0] == 0) {
    const size_t size =
        kHeadBytes + size_t{static_cast<uint8_t>(input[1])} * 256 + static_cast<uint8_t>(input[2]);
    if (!receive_at_least(client, size)) break;
    if (input[3] == kHeaders) {
      SHOAL_TRY(
          exchange.write(http2_frame(kHeaders, kEndStreamAndHeaders, input.substr(5, 4), refusal)));
    }
    input.erase(0, size);
  }
  return ok_status();
}

}  // namespace shoal::api::docker
