// What a daemon keeps on its host's disk. The Device stands for fsync, so writes that are not
// synced go on while it hangs.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "base/types/lifetime.h"
#include "manager/store/store.h"
#include "tests/fakes/raft_fakes.h"
#include "tests/sim/cluster/fakes/device.h"
#include "tests/sim/cluster/fakes/page_cache.h"
#include "tests/sim/cluster/fakes/state_files.h"
#include "worker/assignments/cache_log.h"
#include "worker/overlay/ports.h"
#include "worker/session/generation_fence.h"
#include "worker/session/wire.h"

namespace shoal::cluster_sim {

struct ManagerFiles {
  raft::RaftId raft_id = 0;  // It is 0 until the manager has joined the Raft group.
  std::vector<raft::Member> first_peers;
  fakes::FakeDisk log;
  // The tables hold the state of the last snapshot. A restart replays the rest of the log.
  std::vector<manager::Object> tables;
  raft::Index tables_index = 0;
  StateFiles::Contents small_files;
  std::string data_key;    // Each new state has another one.
  std::string unlock_key;  // It is empty unless the state is locked.
};

struct WorkerFiles {
  // Returns nothing if the assignment cache was never written.
  std::optional<worker::CachedCluster> load_cache() const;

  worker::OverlayRecords records;
  worker::GenerationFence::Record generation;
  PageCache unsynced;  // for the two above
  // These are encoded as on a real disk, which also keeps a large cluster small.
  Bytes cache;
  uint64_t whole_cache_bytes = 0;  // written so far
  // As with a real file, an append must not copy the earlier bytes: its instructions are counted.
  std::deque<uint8_t> cache_log;
};

// The Raft tests' log store, whose operations complete when the disk says so.
class DiskLogStore final : public raft::LogStore {
 public:
  DiskLogStore(ManagerFiles& files, Device& disk, Process& process)
      : log_(files.log),
        disk_(disk),
        process_(process),
        store_(files.log, queue_, process.world().rng()) {}

  Result<Loaded> load() override {
    log_.full = disk_.full();
    return store_.load();
  }
  Result<std::shared_ptr<const raft::SnapshotData>> load_snapshot() override {
    return store_.load_snapshot();
  }
  void write_out(raft::SnapshotMeta meta, std::unique_ptr<raft::SnapshotSource> source,
                 bool with_data, SnapshotCallback done) override;
  void save(Batch batch, std::function<void(Status)> done) override;

 private:
  void complete_one();

  fakes::FakeDisk& log_;
  Device& disk_;
  Process& process_;
  fakes::VirtualTime queue_;  // It has one event for each operation in progress.
  fakes::FakeLogStore store_;
  Lifetime lifetime_;  // A demotion closes the store while its process lives.
};

// The production Store on ManagerFiles::tables.
class StoreMachine final : public raft::StateMachine {
 public:
  struct Listener {
    std::function<void(const std::vector<manager::Change>&)> applied;
    std::function<void()> replaced;
  };

  StoreMachine(ManagerFiles& files, Listener listener);

  const manager::Store& store() const { return store_; }
  const Result<manager::Answer>& last_answer() const { return last_answer_; }

  Result<std::string> apply(raft::Index index, raft::Term term, std::string_view command) override;
  std::unique_ptr<raft::SnapshotSource> snapshot(raft::Index index) override;
  Status restore(raft::Index index, const std::shared_ptr<const raft::SnapshotData>& data) override;
  raft::Index applied_index() const override { return applied_index_; }

 private:
  void load_tables();

  ManagerFiles& files_;
  const Listener listener_;
  manager::Store store_;
  raft::Index applied_index_ = 0;
  Result<manager::Answer> last_answer_ = manager::Answer{};
};

class WorkerDisk final : public worker::Disk {
 public:
  using Done = std::function<void(Status)>;

  WorkerDisk(WorkerFiles& files, Device& disk, Process& process)
      : files_(files), disk_(disk), process_(process) {}

  void save_endpoint(worker::Attachment attachment, Done done) override;
  void forget_endpoint(const EndpointId& id, Done done) override;
  void save_epoch(uint64_t epoch, Done done) override;
  void save_cluster(worker::ClusterInfo cluster, worker::Catalogue::Content content,
                    Done done) override;
  void log_cluster_changes(worker::CacheChanges changes, Done done) override;
  Status save_generation(const worker::GenerationFence::Record& record);
  // The writes that are under way are lost.
  void stop() { lifetime_.end(); }

 private:
  void write(Job change, Done done);
  void write_cache(bool appends, Job change, Done done);
  void remember_endpoint(const EndpointId& id);
  template <typename Content>
  void replace(Content& file, Content content);

  WorkerFiles& files_;
  Device& disk_;
  Process& process_;
  bool log_is_whole_ = false;  // The cache's log can be continued.
  Lifetime lifetime_;
};

}  // namespace shoal::cluster_sim
