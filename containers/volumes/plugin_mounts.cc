#include "containers/volumes/plugin_mounts.h"

#include <algorithm>
#include <filesystem>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/types/strings.h"

namespace shoal::worker {
namespace {

std::string boot_id_word() {
  const Result<std::string> id = read_file("/proc/sys/kernel/random/boot_id");
  return id ? id->substr(0, id->find('\n')) : "unknown";
}

bool is_plugin_refusal(const Error& error) {
  return error.code == ErrorClass::kConflict || error.code == ErrorClass::kUnimplemented;
}

}  // namespace

PluginMounts::PluginMounts(std::string directory, VolumePlugins& plugins)
    : directory_(std::move(directory)), boot_id_(boot_id_word()), plugins_(plugins) {
  std::error_code error;
  for (std::filesystem::directory_iterator at(directory_, error), end; at != end;
       at.increment(error)) {
    if (at->path().has_extension()) continue;  // The write did not finish, so Mount was not sent.
    const Result<std::string> text = read_file(at->path());
    const auto words = split_words(text ? std::string_view(*text) : "");
    if (words.size() >= 4) {
      Entry entry;
      entry.container = words[0];
      entry.plugin = words[1];
      entry.volume = words[2];
      entry.pending = words[3] != boot_id_;
      entries_[at->path().filename()] = std::move(entry);
    } else {
      log::warn("volumes", "ignored the damaged record of a plugin's mount path={}",
                at->path().string());
    }
  }
}

Result<std::string> PluginMounts::mount(const std::string& container,
                                        const containers::Mount& mount) {
  const std::string& id = mount.mount_id();
  const Entry entry{container, mount.volume_plugin(), mount.source()};
  const VolumeLocks::Guard guard(locks_, entry.volume);
  // The Unmount of the container's last run may have been sent by an earlier daemon.
  make_pending([&](const std::string& other, const Entry&) { return other == id; });
  SHOAL_TRY(flush_locked(entry.volume));
  // A plugin that is down must not get an Unmount for a Mount that it never saw.
  SHOAL_TRY(plugins_.reach(entry.plugin, entry.volume));
  SHOAL_TRY(make_directories(directory_));
  SHOAL_TRY(write_file_atomic(directory_ + "/" + id, container + " " + entry.plugin + " " +
                                                         entry.volume + " " + boot_id_ + "\n"));
  Result<std::string> path = plugins_.mount(entry.plugin, entry.volume, id);
  if (!path && is_plugin_refusal(path.error())) {
    erase(id);
  } else {
    const std::lock_guard lock(mutex_);
    entries_[id] = entry;
    entries_[id].pending = !path;
    changed_.notify_all();
  }
  return path;
}

void PluginMounts::release(const std::string& container) {
  const auto match = [&](const auto&, const Entry& entry) { return entry.container == container; };
  for (const auto& [id, entry] : make_pending(match)) {
    const Status flushed = flush(entry.volume);
    if (flushed) continue;
    log::warn("volumes",
              "cannot unmount a volume yet, and will retry name={} container={} error={}",
              entry.volume, container, flushed.error().message);
  }
}

void PluginMounts::release_later(const std::string& container) {
  make_pending([&](const auto&, const Entry& entry) { return entry.container == container; });
}

void PluginMounts::recover(const std::set<std::string>& active) {
  make_pending([&](const auto&, const Entry& entry) { return !active.contains(entry.container); });
  if (!retrier_.joinable()) {
    retrier_ = std::jthread([this](const std::stop_token& stop) { retry(stop); });
  }
}

Status PluginMounts::flush(const std::string& volume) {
  const VolumeLocks::Guard guard(locks_, volume);
  return flush_locked(volume);
}

void PluginMounts::forget(const std::string& volume) {
  const VolumeLocks::Guard guard(locks_, volume);
  for (const auto& each : pending_of(volume)) erase(each.first);
}

// Returns the entries that were not pending before.
PluginMounts::Entries PluginMounts::make_pending(const Match& match) {
  const std::lock_guard lock(mutex_);
  Entries changed;
  for (auto& [id, entry] : entries_) {
    if (match(id, entry) && !std::exchange(entry.pending, true)) changed[id] = entry;
  }
  if (!changed.empty()) changed_.notify_all();
  return changed;
}

PluginMounts::Entries PluginMounts::pending_of(const std::string& volume) {
  const std::lock_guard lock(mutex_);
  Entries pending;
  for (const auto& [id, entry] : entries_) {
    if (entry.pending && entry.volume == volume) pending[id] = entry;
  }
  return pending;
}

// An Unmount that the plugin has answered is not repeated, even if it failed.
Status PluginMounts::flush_locked(const std::string& volume) {
  for (const auto& [id, entry] : pending_of(volume)) {
    if (const Status unmounted = plugins_.unmount(entry.plugin, volume, id); !unmounted) {
      const Error& error = unmounted.error();
      if (!is_plugin_refusal(error) && error.code != ErrorClass::kDataLoss) return error;
      log::warn("volumes", "a plugin failed to unmount a volume name={} container={} error={}",
                volume, entry.container, error.message);
    }
    erase(id);
  }
  return ok_status();
}

void PluginMounts::erase(const std::string& id) {
  // If the file stays, the next daemon only repeats the Unmount.
  (void)remove_file(directory_ + "/" + id);
  const std::lock_guard lock(mutex_);
  entries_.erase(id);
}

void PluginMounts::retry(const std::stop_token& stop) {
  const auto has_pending = [this] {
    return std::ranges::any_of(entries_, [](const auto& each) { return each.second.pending; });
  };
  std::unique_lock lock(mutex_);
  while (changed_.wait(lock, stop, has_pending) && !stop.stop_requested()) {
    const Entries entries = entries_;
    lock.unlock();
    std::set<std::string> silent;  // Each plugin costs at most one timeout in a pass.
    for (const auto& [id, entry] : entries) {
      if (!entry.pending || silent.contains(entry.plugin)) continue;
      if (!flush(entry.volume)) silent.insert(entry.plugin);
    }
    lock.lock();
    if (silent.empty()) continue;
    changed_.wait_for(lock, stop, plugins_.settings().retry_interval, [] { return false; });
  }
}

}  // namespace shoal::worker
