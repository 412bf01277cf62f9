#include "containers/volumes/volume_plugins.h"

#include <google/protobuf/util/time_util.h>

#include <algorithm>
#include <condition_variable>
#include <future>
#include <mutex>

#include "base/codec/option_text.h"
#include "base/runtime/thread_start.h"
#include "base/types/strings.h"
#include "containers/plugins/volume_messages.h"
#include "model/quote.h"
#include "model/spec/container_rules.h"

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

// Some plugins report a missing volume with the HTTP status 404.
bool is_plugins_answer(const Error& error) {
  return error.code == ErrorClass::kConflict || error.code == ErrorClass::kUnimplemented;
}

bool says_that_volume_is_missing(const Error& error) {
  const std::string text = to_lowercase(error.message);
  const auto has = [&text](const char* words) { return text.find(words) != text.npos; };
  return has("no such volume") || has("not found") || has("not exist");
}

// The remedy must not be a local volume of that name, which would hide the plugin's data.
Error unknown_existence(const std::string& name, const Error& cause) {
  return unavailable("cannot tell whether volume " + name + " exists (" + cause.message +
                     "): repair the plugin and try again");
}

// Starts `job` for every plugin, each on a thread of its own.
template <typename Job>
auto for_all_plugins(const plugin::Places& places, const Job& job) {
  std::map<std::string, std::future<decltype(job(std::string()))>> results;
  for (const std::string& name : plugin::list_plugins(places)) {
    results.emplace(name, concurrently([job, name] { return job(name); }));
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

VolumePlugins::Lookup VolumePlugins::ask_for(const std::string& plugin, const std::string& name,
                                             Duration timeout) {
  const auto found = ask(plugin::volume_call(plugin, "Get", name), timeout, plugin::parse_volume);
  if (found || is_plugins_answer(found.error())) {
    const std::lock_guard lock(mutex_);
    answered_.insert(plugin);
  }
  if (!found) return found.error();
  std::optional<containers::Volume> volume;
  if (const std::optional<plugin::VolumeInfo>& info = *found) {
    volume.emplace(plugin_volume_of(plugin, *info)).set_name(name);
  }
  return volume;
}

// A plugin that restarts refuses connections, or has no socket.
VolumePlugins::Lookup VolumePlugins::await(const std::string& plugin, const std::string& name,
                                           bool was_there) {
  constexpr std::chrono::milliseconds kPause{250};
  const auto deadline = std::chrono::steady_clock::now() + settings_.restart_time;
  for (;;) {
    Lookup found =
        ask_for(plugin, name, settings_.change_timeout / 2);  // Docker waits one minute too.
    if (found || stopping_.stop_requested() || std::chrono::steady_clock::now() >= deadline)
      return found;
    std::unique_lock lock(mutex_);
    const ErrorClass code = found.error().code;
    was_there = was_there || code == ErrorClass::kUnavailable || answered_.contains(plugin);
    if (!was_there || (code != ErrorClass::kUnavailable && code != ErrorClass::kNotFound))
      return found;
    std::condition_variable_any().wait_for(lock, stopping_, kPause, [] { return false; });
  }
}

VolumePlugins::Lookup VolumePlugins::confirm(const std::string& plugin, const std::string& name,
                                             Lookup found) {
  if (found || !is_plugins_answer(found.error())) return found;
  const auto listed =
      ask(plugin::list_volumes(plugin), settings_.query_timeout, plugin::parse_volumes);
  // Without a list, only the plugin's own words remain.
  const bool missing = listed ? std::ranges::count(*listed, name, &plugin::VolumeInfo::name) == 0
                              : listed.error().code == ErrorClass::kUnimplemented ||
                                    says_that_volume_is_missing(found.error());
  if (missing) return std::optional<containers::Volume>();
  return unavailable(found.error().message);
}

Status VolumePlugins::reach(const std::string& plugin, const std::string& name) {
  const Lookup found = await(plugin, name, true);
  return found || is_plugins_answer(found.error()) ? ok_status() : Status(found.error());
}

VolumePlugins::Lookup VolumePlugins::get(const std::string& plugin, const std::string& name) {
  return confirm(plugin, name, await(plugin, name, false));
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

VolumePlugins::Lookup VolumePlugins::search(
    const std::string& name, const std::function<bool(const std::string& plugin)>& has_volumes) {
  Lookup result = std::optional<containers::Volume>();
  if (!check_volume_name(name)) return result;
  const auto job = [&](const std::string& each) {
    return ask_for(each, name, settings_.query_timeout);
  };
  for (auto& [each, pending] : for_all_plugins(settings_.places, job)) {
    Lookup found = pending.get();
    if (!found && !is_plugins_answer(found.error())) {
      if (!has_volumes(each)) continue;
      if (found.error().code == ErrorClass::kUnavailable) found = await(each, name, true);
    }
    found = confirm(each, name, std::move(found));
    if (found && found->has_value()) return found;
    if (found) continue;
    result = unknown_existence(name, found.error());
  }
  return result;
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
