// PluginProgram plays a plugin on a Unix socket, and serves one request at a time.
#pragma once

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <functional>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "base/runtime/unique_fd.h"

namespace shoal::fakes {

inline std::string http_success(const std::string& body) {
  return "HTTP/1.1 200 OK\r\nContent-Length: " + std::to_string(body.size()) + "\r\n\r\n" + body;
}

class PluginProgram {
 public:
  // Keeps the connection open, and sends nothing.
  static constexpr char kHang[] = "hang";
  // The bytes after this marker are repeated until the client hangs up.
  static constexpr char kForever[] = "<forever>";

  // Returns the bytes of the response. `request` is such as "POST /Plugin.Activate".
  using Answer = std::function<std::string(const std::string& request, const std::string& body)>;

  PluginProgram(std::string path, Answer answer)
      : path_(std::move(path)), answer_(std::move(answer)) {
    listener_ = UniqueFd(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    path_.copy(address.sun_path, sizeof address.sun_path - 1);
    unlink(path_.c_str());
    EXPECT_EQ(bind(listener_.get(), reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
    EXPECT_EQ(listen(listener_.get(), 16), 0);
    thread_ = std::thread([this] { serve(); });
  }
  // The socket's file stays, as after a crash.
  ~PluginProgram() {
    shutdown(listener_.get(), SHUT_RDWR);
    thread_.join();
  }

  std::vector<std::string> asked() {
    const std::lock_guard lock(mutex_);
    return asked_;
  }

 private:
  static bool send_all(const UniqueFd& client, std::string_view bytes) {
    while (!bytes.empty()) {
      const ssize_t sent = send(client.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
      if (sent <= 0) return false;
      bytes.remove_prefix(static_cast<size_t>(sent));
    }
    return true;
  }

  // A request has no body, or a JSON object.
  static std::string read_request(const UniqueFd& client) {
    std::string request;
    char bytes[4096];
    while (!request.ends_with('}') && !request.ends_with("Content-Length: 0\r\n\r\n")) {
      const ssize_t count = read(client.get(), bytes, sizeof bytes);
      if (count <= 0) return "";
      request.append(bytes, static_cast<size_t>(count));
    }
    return request;
  }

  void serve() {
    while (true) {
      UniqueFd client(accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC));
      if (!client.valid()) return;
      const std::string request = read_request(client);
      if (request.empty()) continue;
      const std::string line = request.substr(0, request.find(" HTTP"));
      {
        const std::lock_guard lock(mutex_);
        asked_.push_back(line);
      }
      const std::string answer = answer_(line, request.substr(request.find("\r\n\r\n") + 4));
      if (answer == kHang) {
        hanging_.push_back(std::move(client));
        continue;
      }
      const size_t marker = answer.find(kForever);
      if (!send_all(client, answer.substr(0, marker)) || marker == answer.npos) continue;
      const std::string repeated = answer.substr(marker + sizeof kForever - 1);
      while (send_all(client, repeated)) {
      }
    }
  }

  const std::string path_;
  const Answer answer_;
  UniqueFd listener_;
  std::vector<UniqueFd> hanging_;
  std::mutex mutex_;  // guards asked_
  std::vector<std::string> asked_;
  std::thread thread_;
};

}  // namespace shoal::fakes
