#include "worker/runtime/volumes/volume_plugins.h"

#include <google/protobuf/util/time_util.h>

#include <algorithm>
#include <condition_variable>
#include <future>
#include <mutex>

#include "model/quote.h"
#include "model/spec/container_rules.h"
#include "worker/host/plugins/volume_messages.h"

namespace shoal::worker {
namespace {

// A stopping daemon waits this long for a response, so that the next one need not repeat the call.
constexpr std::chrono::seconds kPluginStopGrace{2};

containers::Volume plugin_volume_of(const std::string& plugin, const plugin::VolumeInfo& info) {
  containers::Volume volume;
  volume.set_name(info.name);
  volume.set_plugin(plugin);
  volume.set_path(info.mountpoint);
  volume.set_plugin_status(info.status);
  constexpr int64_t kSecond = 1'000'000'000;
  google::protobuf::Timestamp time;
  if (google::protobuf::util::TimeUtil::FromString(info.created_at, &time)) {
    volume.set_created_at(std::clamp<int64_t>(time.seconds(), 0, INT64_MAX / kSecond) * kSecond);
  }
  return volume;
}

// Starts `job` for every plugin, each on a thread of its own.
template <typename Job>
auto for_all_plugins(const plugin::Places& places, const Job& job) {
  std::map<std::string, std::future<decltype(job(std::string()))>> results;
  for (const std::string& name : plugin::list_plugins(places)) {
    results.emplace(name, std::async(std::launch::async, job, name));
  }
  return results;
}

}  // namespace

Result<std::string> VolumePlugins::send(const plugin::Call& call, Duration timeout) {
  struct Pending {
    std::mutex mutex;
    std::condition_variable_any answered;
    std::optional<Result<std::string>> answer;
  };
  const Error stopping = unavailable("shoald is stopping: try again when it runs");
  if (stopping_.stop_requested()) return stopping;
  const auto pending = std::make_shared<Pending>();
  client_.call(call, timeout, [pending](Result<std::string> answer) {
    const std::lock_guard lock(pending->mutex);
    pending->answer = std::move(answer);
    pending->answered.notify_all();
  });
  std::unique_lock lock(pending->mutex);
  const auto is_answered = [&] { return pending->answer.has_value(); };
  if (!pending->answered.wait(lock, stopping_, is_answered)) {
    pending->answered.wait_for(lock, kPluginStopGrace, is_answered);
  }
  return std::move(pending->answer).value_or(stopping);
}

template <typename Parse>
auto VolumePlugins::ask(const plugin::Call& call, Duration timeout, Parse parse)
    -> decltype(parse("")) {
  const Result<std::string> answer = send(call, timeout);
  auto result = answer ? parse(*answer) : answer.error();
  if (result) return result;
  Error error = result.error().wrap("volume plugin " + quote_input(call.plugin));
  if (error.code == ErrorClass::kNotFound) {
    error.message += ": start it as a service on this host (managed plugins are not supported)";
  }
  return error;
}

bool VolumePlugins::is_installed(const std::string& plugin) const {
  const Result<plugin::Address> address = plugin::find_plugin(settings_.places, plugin);
  return address || address.error().code != ErrorClass::kNotFound;
}

Result<std::optional<containers::Volume>> VolumePlugins::get(const std::string& plugin,
                                                             const std::string& name) {
  return get(plugin, name, settings_.change_timeout / 2);  // Docker waits one minute too.
}

Result<std::optional<containers::Volume>> VolumePlugins::get(const std::string& plugin,
                                                             const std::string& name,
                                                             Duration timeout) {
  const auto found = ask(plugin::volume_call(plugin, "Get", name), timeout, plugin::parse_volume);
  std::optional<containers::Volume> volume;
  // Some plugins report a missing volume with the HTTP status 404.
  if (!found && found.error().code != ErrorClass::kConflict &&
      found.error().code != ErrorClass::kUnimplemented) {
    return found.error();
  }
  if (!found) return volume;
  if (const std::optional<plugin::VolumeInfo>& info = *found) {
    volume.emplace(plugin_volume_of(plugin, *info)).set_name(name);
  }
  return volume;
}

bool VolumePlugins::is_global(const std::string& plugin) {
  const Result<bool> global = ask(plugin::get_volume_capabilities(plugin), settings_.query_timeout,
                                  plugin::parse_volumes_are_global);
  return global && *global;
}

void VolumePlugins::describe(containers::Volume& volume) {
  volume.set_global(is_global(volume.plugin()));
  if (!volume.path().empty()) return;
  const Result<std::string> path = ask(plugin::volume_call(volume.plugin(), "Path", volume.name()),
                                       settings_.query_timeout, plugin::parse_mountpoint);
  if (path) volume.set_path(*path);
}

Status VolumePlugins::create(const std::string& plugin, const std::string& name,
                             const VolumeOptions& options) {
  return ask(plugin::create_volume(plugin, name, options), settings_.change_timeout,
             plugin::parse_done);
}

Status VolumePlugins::remove(const std::string& plugin, const std::string& name) {
  return ask(plugin::volume_call(plugin, "Remove", name), settings_.change_timeout / 2,
             plugin::parse_done);
}

Result<std::string> VolumePlugins::mount(const std::string& plugin, const std::string& name,
                                         const std::string& id) {
  return ask(plugin::volume_call(plugin, "Mount", name, id), settings_.change_timeout,
             plugin::parse_mountpoint);
}

Status VolumePlugins::unmount(const std::string& plugin, const std::string& name,
                              const std::string& id) {
  return ask(plugin::volume_call(plugin, "Unmount", name, id), settings_.change_timeout / 2,
             plugin::parse_done);
}

std::optional<containers::Volume> VolumePlugins::search(const std::string& name) {
  if (!check_volume_name(name)) return std::nullopt;
  const auto job = [&](const std::string& each) {
    return get(each, name, settings_.query_timeout);
  };
  for (auto& each : for_all_plugins(settings_.places, job)) {
    if (auto found = each.second.get(); found && found->has_value()) return std::move(*found);
  }
  return std::nullopt;
}

VolumePlugins::VolumeList VolumePlugins::list(const std::string& plugin) {
  const std::vector<plugin::VolumeInfo> listed =
      SHOAL_TRY(ask(plugin::list_volumes(plugin), settings_.query_timeout, plugin::parse_volumes));
  const bool global = !listed.empty() && is_global(plugin);
  std::vector<containers::Volume> volumes;
  for (const plugin::VolumeInfo& info : listed) {
    if (!check_volume_name(info.name)) continue;
    volumes.push_back(plugin_volume_of(plugin, info));
    volumes.back().set_global(global);
    volumes.back().clear_plugin_status();
  }
  return volumes;
}

std::map<std::string, VolumePlugins::VolumeList> VolumePlugins::list_all() {
  const auto job = [this](const std::string& each) { return list(each); };
  std::map<std::string, VolumeList> lists;
  for (auto& [name, result] : for_all_plugins(settings_.places, job)) {
    lists.emplace(name, result.get());
  }
  return lists;
}

}  // namespace shoal::worker
