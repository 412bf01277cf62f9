// Plugin serves the network and IPAM driver "shoal" to a Docker daemon on the same host. Read
// driver.h for the order of Docker's calls, messages.h for how a pool finds its network, and
// watcher.h for container names and for the recovery after a crash.
//
// Thread rule: one thread opens, starts and destroys the plugin.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "base/types/result.h"

namespace shoal::rpc {
class Handler;
}

namespace shoal::api::libnetwork {

// dockerd looks for a plugin's socket in this directory.
inline constexpr char kDefaultPluginSocket[] = "/run/docker/plugins/shoal.sock";

class Plugin {
 public:
  struct Settings {
    std::string socket;
    std::string dockerd_socket;  // empty: the plugin finds it
    std::string networks_file;
    // Learns whether Docker has ever had a shoal network on this host, at the start and with the
    // first network. It is called on any thread, and must not block.
    std::function<void(bool)> on_use;
  };

  // Creates the socket, for root only. Connections wait until start(). Returns kAlreadyExists if
  // another program listens there.
  static Result<std::unique_ptr<Plugin>> open(const Settings& settings);
  ~Plugin();

  // `backend` must outlive the plugin.
  void start(rpc::Handler& backend);

 private:
  struct Parts;
  explicit Plugin(std::unique_ptr<Parts> parts);

  std::unique_ptr<Parts> parts_;
};

}  // namespace shoal::api::libnetwork
