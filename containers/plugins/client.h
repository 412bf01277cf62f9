// Client: calls of plugins over HTTP/1.1, each with a connection, a deadline and a bound of
// its own: one that hangs or floods harms nobody else.
//
// Before the first call of a plugin, and of one that was away, comes the protocol's handshake
// (Plugin.Activate), in which it says what it can do.
//
// Thread rule: call() from any thread; `done` runs on the client's own thread and must only hand
// the answer over.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "base/types/time.h"
#include "containers/plugins/call.h"
#include "containers/plugins/discovery.h"

namespace shoal::worker::plugin {

class Client {
 public:
  // More are refused: somebody asks in vain again and again.
  static constexpr size_t kMostCalls = 1024;

  explicit Client(Places places = {});
  ~Client();  // calls that are under way are not answered
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  // The answer's body; errors as Plugins::Ports::call's.
  void call(Call call, Duration patience, std::function<void(Result<std::string>)> done);

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace shoal::worker::plugin
