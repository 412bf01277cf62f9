// BackgroundCloser destroys objects that hold a netfilter socket, on a thread of its own.
//
// Closing such a socket waits for an RCU grace period if nftables objects were just deleted, on
// older kernels in any namespace. That takes tens of milliseconds, and a container that another
// runtime is starting does not wait for its rules.
//
// One thread at a time may use it. Its destructor waits until everything is closed.
#pragma once

#include <memory>
#include <optional>
#include <utility>

#include "base/runtime/strand.h"
#include "base/runtime/thread_start.h"

namespace shoal::worker {

class BackgroundCloser {
 public:
  template <typename Holder>
  void close(Holder holder) {
    // Without a thread, `holder` is destroyed here.
    if (!thread_ && !try_start_thread([this] { thread_.emplace("shoal-close"); })) return;
    thread_->post([held = std::make_shared<Holder>(std::move(holder))]() mutable { held.reset(); });
  }

 private:
  std::optional<WorkThread> thread_;
};

}  // namespace shoal::worker
