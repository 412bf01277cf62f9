// WaysOut is the port through which the overlay driver uses the gateway bridge.
//
// Thread rule: the strand makes every call, and the callbacks run on the strand.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/types/result.h"
#include "worker/types/state.h"

namespace shoal::worker {

// The way out of namespaces that are on overlays (worker/host/local/gwbridge.h).
class WaysOut {
 public:
  virtual ~WaysOut() = default;
  // From now on: whether overlays of that namespace, whose subnets these are, want it to have one.
  // `priority` is the highest gateway priority among the overlays that are not internal.
  virtual void lead(const NamespaceRef& space, bool wanted, const std::vector<Prefix>& overlays,
                    int32_t priority) = 0;
  // Called at once, or when the namespace is as it was asked to be; else why it is not.
  virtual void when_led(const NamespaceRef& space, std::function<void(Status)> done) = 0;
  // Fails if the namespace would need a port of the gateway bridge, and none is free.
  virtual Status check_room(const NamespaceRef& space) const = 0;
  // Fails if the namespace would need the gateway bridge, and the pools have no subnet for that.
  virtual void check_subnet(const NamespaceRef& /*space*/,
                            const std::function<void(Status)>& done) {
    done(ok_status());
  }
  // All that want one have said so: what others had goes.
  virtual void settle() = 0;
  // Ports of this host that lead to that namespace by its way out, as `-p` says them, until the
  // endpoint withdraws them; answers with PortBinding's text. `owner`: for the refusals of others.
  virtual void publish(const EndpointId& id, const NamespaceRef& space, std::string owner,
                       std::vector<std::string> ports,
                       std::function<void(Result<std::vector<std::string>>)> done) = 0;
  // What an earlier process published.
  virtual void publish_again(const EndpointId& id, const NamespaceRef& space, std::string owner,
                             const std::vector<std::string>& bindings) = 0;
  virtual void withdraw(const EndpointId& id) = 0;
};

}  // namespace shoal::worker
