// The interfaces through which the observers read the daemon's parts. node/ implements them.
//
// Thread rule: only the strand calls them.
#pragma once

#include <string>
#include <vector>

#include "worker/assembly/worker.h"
#include "worker/dns/server/dns_server.h"
#include "worker/host/local/local_networks.h"
#include "worker/sandbox/sandboxes.h"
#include "worker/service/floating_ip/status.h"
#include "worker/session/client.h"
#include "worker/types/path_status.h"

namespace shoal::worker {
class PathMonitor;
}

namespace shoal::diagnose {

// The part that runs with or without a cluster.
class ObservedHost {
 public:
  virtual ~ObservedHost() = default;
  virtual worker::LocalNetworks& networks() = 0;
  virtual worker::Sandboxes& sandboxes() = 0;
  virtual worker::dns::DnsCounters dns_counters() const = 0;
  // Calls `done` on any thread.
  virtual void list_failing_names(std::function<void(Result<worker::dns::FailingNames>)> done) = 0;
  // The upstreams that the configuration names now. If there are none, resolv.conf's are used.
  virtual const std::vector<ZonedIp>& configured_upstreams() const = 0;
};

// The part that runs while the node is in a cluster.
class ObservedWorker {
 public:
  virtual ~ObservedWorker() = default;
  virtual worker::Worker& worker() = 0;
  virtual worker::SessionClient& session() = 0;
  virtual std::vector<std::string> ingress_problems() const = 0;
  virtual std::vector<worker::FloatingIpReport> floating_ips() const = 0;
  virtual worker::PathSnapshot path_checks() const = 0;
  // Is null while the worker stops.
  virtual worker::PathMonitor* path_monitor() = 0;
};

}  // namespace shoal::diagnose
