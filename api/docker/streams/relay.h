// Relay copies between a hijacked connection and the named pipes of a process.
//
// It holds at most one chunk in each direction, so a slow side slows the other one down and no byte
// is lost. The two directions never wait for each other.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "api/docker/exchange.h"
#include "api/docker/streams/detach_keys.h"
#include "api/docker/streams/frames.h"
#include "base/runtime/unique_fd.h"

namespace shoal::api::docker {

// Blocks until the client has taken all of `bytes`.
Status send_to_client(const Hijacked& client, std::string_view bytes);

class Relay {
 public:
  // A path is empty if the process lacks that stream, or if the client does not write to it.
  struct Pipes {
    std::string input;
    std::string output;
    std::string errors;
  };
  struct Options {
    bool raw = false;          // The output is sent without frames.
    bool send_output = false;  // A stream that is not sent is read and discarded.
    bool send_errors = false;
    std::optional<DetachScanner> detach;
    // It is called when the client ends its input. The pipe keeps its content for as long as
    // `content` lives. Without this function, the end of the input detaches the client.
    std::function<void(std::shared_ptr<const void> content)> end_input;
    int exited = -1;  // If it is set, the relay also waits until this descriptor is readable.
    // If it is set, it runs after the last output and before the client sees the end. It may block.
    std::function<void()> after_output;
  };
  enum class End : uint8_t { kOutputEnded, kClientLeft, kDetachKeys, kDaemonStops };

  // Call it before the process starts. It returns kNotFound if the process has already ended.
  Status open(const Pipes& pipes);
  End run(const Hijacked& client, Options options);

 private:
  std::optional<End> step();
  void take_input(std::string_view bytes);
  void read_client();
  void write_client();
  void read_process(UniqueFd& pipe, OutputStream stream, bool wanted);
  void write_process();
  void lose_client();

  UniqueFd input_;
  // The shim opens the input pipe only while the process starts, and a pipe that is not open loses
  // its content. This reader never reads.
  std::shared_ptr<const UniqueFd> input_content_;
  UniqueFd output_;
  UniqueFd errors_;

  const Hijacked* client_ = nullptr;
  Options options_;
  std::string chunk_;
  std::string to_client_;
  std::string to_process_;
  bool input_ended_ = false;
  bool detached_ = false;
  bool client_gone_ = false;
};

}  // namespace shoal::api::docker
