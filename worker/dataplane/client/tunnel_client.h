// TunnelClient: typed calls to the tunnel's part of shoal-dataplane.
//
// Thread rule: one thread calls. The callbacks run on the supervisor's thread.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "worker/dataplane/client/supervisor.h"
#include "worker/dataplane/wire/tunnel_messages.h"

namespace shoal::worker::dataplane {

class TunnelClient {
 public:
  // Without a supervisor, every call fails.
  TunnelClient(Supervisor* supervisor, std::function<void()> on_lost,
               std::function<void(const TunnelEvent&)> on_keys);

  // Call it before a series of requests. It returns true if the process may no longer have what
  // earlier requests gave it. describe() then tells what it has.
  bool sync(bool net_admin);
  // It does not start a process.
  Result<TunnelDescription> describe();
  // Whether sync() would return true for a reason of this client's own.
  bool in_doubt() const { return in_doubt_; }

  template <typename Request>
  Result<typename Request::Reply> call(Request request, std::vector<UniqueFd> fds = {});

 private:
  std::unique_ptr<PartClient> client_;
  bool fresh_ = true;     // The process has nothing, or does not run.
  bool in_doubt_ = true;  // It is unknown whether the last request was handled.
};

}  // namespace shoal::worker::dataplane
