#include "api/docker/streams/relay.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

namespace shoal::api::docker {
namespace {

constexpr size_t kRelayChunkBytes = 64U << 10;  // the default capacity of a pipe
// A process gets this long to read more of the input that a disconnected client left behind.
constexpr int kOrphanedInputMs = 10'000;

bool should_retry() { return errno == EAGAIN || errno == EINTR; }

Result<UniqueFd> open_process_pipe(const std::string& path, int access) {
  if (path.empty()) return UniqueFd();
  UniqueFd pipe(open(path.c_str(), access | O_NONBLOCK | O_CLOEXEC));
  if (pipe.valid()) return pipe;
  const int error = errno;
  return Error{error == ENOENT ? ErrorClass::kNotFound : ErrorClass::kInternal,
               "cannot open " + path + ": " + std::strerror(error)};
}

// Closing a socket that has unread input resets the connection, which clients report as an error.
void shut_down_cleanly(int socket, std::string& buffer) {
  shutdown(socket, SHUT_RDWR);
  while (recv(socket, buffer.data(), buffer.size(), MSG_DONTWAIT) > 0) {
  }
}

}  // namespace

Status send_to_client(const Hijacked& client, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t sent = send(client.socket, bytes.data(), bytes.size(), MSG_NOSIGNAL);
    if (sent >= 0) {
      bytes.remove_prefix(static_cast<size_t>(sent));
      continue;
    }
    if (!should_retry()) return unavailable("the client has disconnected");
    std::array<pollfd, 2> ready{{{client.socket, POLLOUT, 0}, {client.stopping, POLLIN, 0}}};
    poll(ready.data(), ready.size(), -1);
    if (ready[1].revents != 0) return unavailable("the daemon is stopping");
  }
  return ok_status();
}

Status Relay::open(const Pipes& pipes) {
  input_content_ = std::make_shared<UniqueFd>(SHOAL_TRY(open_process_pipe(pipes.input, O_RDONLY)));
  input_ = SHOAL_TRY(open_process_pipe(pipes.input, O_WRONLY));
  output_ = SHOAL_TRY(open_process_pipe(pipes.output, O_RDONLY));
  errors_ = SHOAL_TRY(open_process_pipe(pipes.errors, O_RDONLY));
  return ok_status();
}

Relay::End Relay::run(const Hijacked& client, Options options) {
  client_ = &client;
  options_ = std::move(options);
  chunk_.resize(kRelayChunkBytes);
  if (input_.valid()) take_input(client.buffered);
  std::optional<End> end;
  while (!end) end = step();
  const bool was_cut_off = *end == End::kClientLeft && input_.valid();
  input_ = UniqueFd();
  if (was_cut_off && options_.end_input) options_.end_input(input_content_);
  if (*end == End::kOutputEnded && options_.after_output) options_.after_output();
  shut_down_cleanly(client.socket, chunk_);
  return *end;
}

std::optional<Relay::End> Relay::step() {
  if (input_.valid() && to_process_.empty()) {
    if (detached_) return End::kDetachKeys;
    if (input_ended_ && options_.end_input) {
      input_ = UniqueFd();
      options_.end_input(input_content_);
    } else if (input_ended_ && to_client_.empty()) {
      return End::kClientLeft;
    }
  }
  if (to_client_.empty() && !output_.valid() && !errors_.valid() && options_.exited < 0) {
    return End::kOutputEnded;
  }
  if (client_gone_ && !input_.valid()) return End::kClientLeft;

  const bool wants_input = input_.valid() && !input_ended_ && to_process_.empty();
  const auto events =
      static_cast<short>((wants_input ? POLLIN : 0) | (to_client_.empty() ? 0 : POLLOUT));
  std::array<pollfd, 6> ready{{{client_->stopping, POLLIN, 0},
                               {client_gone_ && !wants_input ? -1 : client_->socket, events, 0},
                               {to_process_.empty() ? -1 : input_.get(), POLLOUT, 0},
                               {to_client_.empty() ? output_.get() : -1, POLLIN, 0},
                               {to_client_.empty() ? errors_.get() : -1, POLLIN, 0},
                               {options_.exited, POLLIN, 0}}};
  const auto& [stopping, socket, input, output, errors, exited] = ready;
  if (poll(ready.data(), ready.size(), client_gone_ ? kOrphanedInputMs : -1) == 0) {
    return End::kClientLeft;
  }
  if (stopping.revents != 0) return End::kDaemonStops;
  if (exited.revents != 0) options_.exited = -1;
  if ((socket.revents & (POLLHUP | POLLERR)) != 0) lose_client();
  if (wants_input && socket.revents != 0) read_client();
  if (!to_process_.empty()) write_process();
  if (output.revents != 0) read_process(output_, OutputStream::kStdout, options_.send_output);
  if (errors.revents != 0) read_process(errors_, OutputStream::kStderr, options_.send_errors);
  if (!to_client_.empty()) write_client();
  return std::nullopt;
}

void Relay::take_input(std::string_view bytes) {
  if (options_.detach) {
    detached_ = options_.detach->scan(bytes, to_process_);
  } else {
    to_process_ = bytes;
  }
}

void Relay::read_client() {
  const ssize_t size = recv(client_->socket, chunk_.data(), chunk_.size(), 0);
  if (size > 0) return take_input({chunk_.data(), static_cast<size_t>(size)});
  input_ended_ = size == 0 || !should_retry();
}

void Relay::write_client() {
  const ssize_t sent = send(client_->socket, to_client_.data(), to_client_.size(), MSG_NOSIGNAL);
  if (sent >= 0) {
    to_client_.erase(0, static_cast<size_t>(sent));
  } else if (!should_retry()) {
    lose_client();
  }
}

// A pipe that has had no writer yet also reads as empty, so call this only after poll() reports it.
void Relay::read_process(UniqueFd& pipe, OutputStream stream, bool wanted) {
  const ssize_t size = read(pipe.get(), chunk_.data(), chunk_.size());
  if (size == 0 || (size < 0 && !should_retry())) pipe = UniqueFd();
  if (size <= 0 || !wanted || client_gone_) return;
  append_output(to_client_, options_.raw, stream, {chunk_.data(), static_cast<size_t>(size)});
}

void Relay::write_process() {
  const ssize_t written = write(input_.get(), to_process_.data(), to_process_.size());
  if (written >= 0) {
    to_process_.erase(0, static_cast<size_t>(written));
  } else if (!should_retry()) {
    to_process_.clear();
  }
}

// The input that the client sent before it left is still delivered.
void Relay::lose_client() {
  client_gone_ = true;
  to_client_.clear();
}

}  // namespace shoal::api::docker
