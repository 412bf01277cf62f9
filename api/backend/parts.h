// Parts lists the parts of the daemon that currently run. The node updates it when it joins or
// leaves a cluster or changes its role, and the backend routes each request by it.
//
// Thread rule: strand, except that require_running() may be called on any thread.
#pragma once

#include <functional>
#include <memory>
#include <stop_token>

#include "base/types/error_reason.h"
#include "base/types/result.h"
#include "model/services.h"

namespace shoal::manager {
class Store;
}
namespace shoal::rpc {
class Handler;
}
namespace shoal::worker {
class LocalNetworks;
class ServiceVolumes;
class Worker;
}  // namespace shoal::worker

namespace shoal::api {

inline Error stopping_error() { return unavailable("shoald is stopping: try again when it runs"); }
inline Error no_cluster() {
  return conflict("this node is not part of a cluster: use `shoal init` or `shoal join` first")
      .because(ErrorReason::kNotInCluster);
}

struct Parts {
  // A pointer is null while its part does not run.
  rpc::Handler* manager = nullptr;
  worker::Worker* worker = nullptr;
  std::shared_ptr<worker::ServiceVolumes> service_volumes;
  worker::LocalNetworks* local = nullptr;
  bool locked = false;      // the manager waits for its unlock key
  bool in_cluster = false;  // It stays true while the worker restarts.

  // Manager::registry_credentials(). It may be called only while `manager` is set.
  std::function<std::optional<manager::RegistryCredentials>(const manager::ServiceId&,
                                                            const std::string&)>
      registry_credentials;
  std::function<const manager::Store&()> store;  // the same for Manager::store()

  // The next two may be called only while `local` is set.
  // Returns whether the configuration gives an address for "host-gateway".
  std::function<bool()> host_gateway_known;
  // Calls its argument, on any thread, when the sandboxes' hosts and resolv.conf files are written.
  std::function<void(std::function<void()>)> after_name_files;

  // The parts stop one by one. A cluster member would then look like a node without a cluster, so
  // every request fails from the moment that the daemon begins to stop.
  std::stop_token stopping;
  Status require_running() const {
    return stopping.stop_requested() ? Status(stopping_error()) : ok_status();
  }
};

}  // namespace shoal::api
