// VolumePlugins makes the calls of Docker's volume plugin protocol.
//
// Every error names the plugin. It is kNotFound if the plugin is not installed, and kConflict if
// the plugin has answered with an error. After other errors, the call may have had its effect.
//
// Thread rule: any thread that may block. A call ends with its timeout, or soon after `stopping`.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <vector>

#include "containers/plugins/client.h"
#include "model/spec/mount_rules.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

struct VolumePluginSettings {
  plugin::Places places{};
  Duration query_timeout = std::chrono::seconds(10);  // Many calls ask every plugin on the host.
  Duration change_timeout = std::chrono::minutes(2);  // Docker's timeout for Create and Mount.
  Duration retry_interval = std::chrono::seconds(2);  // of an Unmount that got no response
  Duration restart_time = std::chrono::seconds(15);   // Docker waits as long for a plugin.
};

class VolumePlugins {
 public:
  using VolumeList = Result<std::vector<containers::Volume>>;

  VolumePlugins(VolumePluginSettings settings, std::stop_token stopping)
      : settings_(std::move(settings)), stopping_(std::move(stopping)), client_(settings_.places) {}

  const VolumePluginSettings& settings() const { return settings_; }
  bool is_installed(const std::string& plugin) const;

  // Waits until the plugin gives any answer about the volume.
  Status reach(const std::string& plugin, const std::string& name);
  // The protocol has no code for a missing volume, so the plugin's list must confirm that. It waits
  // for a plugin that is down, unless the plugin was never there.
  Result<std::optional<containers::Volume>> get(const std::string& plugin, const std::string& name);
  // Adds the scope to a result of get(), and the path if it has none. Both calls are optional.
  void describe(containers::Volume& volume);
  bool is_global(const std::string& plugin);
  Status create(const std::string& plugin, const std::string& name, const VolumeOptions& options);
  Status remove(const std::string& plugin, const std::string& name);
  // Returns the volume's directory.
  Result<std::string> mount(const std::string& plugin, const std::string& name,
                            const std::string& id);
  Status unmount(const std::string& plugin, const std::string& name, const std::string& id);

  // These two calls ask all plugins concurrently. A search fails if a plugin may have the volume. A
  // silent plugin may be of another kind, so it counts only if `has_volumes` says so.
  Result<std::optional<containers::Volume>> search(
      const std::string& name, const std::function<bool(const std::string& plugin)>& has_volumes);
  std::map<std::string, VolumeList> list_all();

 private:
  template <typename Parse>
  auto ask(const plugin::Call& call, Duration timeout, Parse parse) -> decltype(parse(""));
  Result<std::string> send(const plugin::Call& call, Duration timeout);
  using Lookup = Result<std::optional<containers::Volume>>;
  Lookup ask_for(const std::string& plugin, const std::string& name, Duration timeout);
  Lookup await(const std::string& plugin, const std::string& name, bool was_there);
  Lookup confirm(const std::string& plugin, const std::string& name, Lookup found);
  VolumeList list(const std::string& plugin);

  const VolumePluginSettings settings_;
  const std::stop_token stopping_;
  plugin::Client client_;
  std::mutex mutex_;  // guards `answered_`
  std::set<std::string> answered_;
};

}  // namespace shoal::worker
