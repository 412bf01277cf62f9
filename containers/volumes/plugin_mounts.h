// PluginMounts follows every Mount call of a volume plugin with an Unmount call of the same ID.
//
// The file DIRECTORY/ID is written before Mount is sent, and deleted when the plugin has refused
// the Mount or answered the Unmount. If the response is lost, Unmount is sent, or sent again, until
// the plugin answers. Many plugins only count their calls. A late Unmount would then take the
// volume from a later container, so a volume's pending Unmount calls precede its next Mount.
//
// Thread rule: any thread. The calls block unless they say otherwise. One process at a time may use
// the files of a container.
#pragma once

#include <condition_variable>
#include <functional>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <thread>

#include "containers/volumes/volume_locks.h"
#include "containers/volumes/volume_plugins.h"

namespace shoal::worker {

class PluginMounts {
 public:
  // The mounts of an earlier boot are pending from the start.
  PluginMounts(std::string directory, VolumePlugins& plugins);

  // Returns the volume's directory. The caller releases the container even if this call fails.
  Result<std::string> mount(const std::string& container, const containers::Mount& mount);
  // Tries once to unmount the container's volumes. What gets no response stays pending.
  void release(const std::string& container);
  // Leaves the calls to the retrying thread, and does not block.
  void release_later(const std::string& container);
  // Releases the containers that are not `active`, and starts the retrying thread. Does not block.
  void recover(const std::set<std::string>& active);

  // Sends the volume's pending Unmount calls.
  Status flush(const std::string& volume);
  // Drops them, because the plugin is gone.
  void forget(const std::string& volume);

 private:
  struct Entry {
    std::string container;
    std::string plugin;
    std::string volume;
    bool pending = false;  // Unmount is due.
  };
  using Entries = std::map<std::string, Entry>;  // by ID
  using Match = std::function<bool(const std::string& id, const Entry&)>;

  Entries make_pending(const Match& match);
  Entries pending_of(const std::string& volume);
  Status flush_locked(const std::string& volume);
  void erase(const std::string& id);
  void retry(const std::stop_token& stop);

  const std::string directory_;
  const std::string boot_id_;
  VolumePlugins& plugins_;
  VolumeLocks locks_;  // held during Mount and Unmount

  std::mutex mutex_;  // guards entries_; taken last
  std::condition_variable_any changed_;
  Entries entries_;
  std::jthread retrier_;
};

}  // namespace shoal::worker
