#include "tests/sim/cluster/fakes/storage.h"

#include <string>
#include <utility>

#include "manager/wire/store_wire.h"
#include "worker/assignments/cache_log.h"

namespace shoal::cluster_sim {
namespace {

constexpr Duration kSyncLatency = 1ms;

class TablesSnapshot final : public raft::SnapshotSource {
 public:
  TablesSnapshot(ManagerFiles& files, const manager::Store& store, raft::Index index)
      : files_(files),
        objects_(store.objects()),
        text_(manager::wire::encode_snapshot(objects_)),
        index_(index) {}

  uint64_t size_hint() const override { return text_.size(); }
  Result<std::string> next(size_t /*most*/) override { return std::exchange(text_, {}); }
  Status make_durable() override {
    if (index_ < files_.tables_index) return ok_status();
    files_.tables = objects_;
    files_.tables_index = index_;
    return ok_status();
  }

 private:
  ManagerFiles& files_;
  std::vector<manager::Object> objects_;
  std::string text_;
  raft::Index index_;
};

}  // namespace

void DiskLogStore::write_out(raft::SnapshotMeta meta, std::unique_ptr<raft::SnapshotSource> source,
                             bool with_data, SnapshotCallback done) {
  store_.write_out(std::move(meta), std::move(source), with_data, std::move(done));
  complete_one();
}

void DiskLogStore::save(Batch batch, std::function<void(Status)> done) {
  store_.save(std::move(batch), std::move(done));
  complete_one();
}

void DiskLogStore::complete_one() {
  const Job step = lifetime_.guard([this] {
    log_.full = disk_.full();
    queue_.step();
  });
  process_.work(Work::kSync, [&disk = disk_, &process = process_, step] {
    disk.submit(process, kSyncLatency, step);
  });
}

StoreMachine::StoreMachine(ManagerFiles& files, Listener listener)
    : files_(files), listener_(std::move(listener)) {
  load_tables();
}

void StoreMachine::load_tables() {
  store_ = manager::Store();
  for (const manager::Object& object : files_.tables) store_.load(object);
  Process::charge(Work::kChange, files_.tables.size());
  const Status loaded = store_.finish_load(files_.tables_index);
  SHOAL_CHECK(loaded.ok(), "the tables do not load");
  applied_index_ = files_.tables_index;
}

Result<std::string> StoreMachine::apply(raft::Index index, raft::Term /*term*/,
                                        std::string_view command) {
  manager::Outcome outcome = store_.apply(index, SHOAL_TRY(manager::wire::decode_command(command)));
  Process::charge(Work::kByte, command.size());
  Process::charge(Work::kChange, outcome.changes.size());
  applied_index_ = index;
  last_answer_ = std::move(outcome.answer);
  if (!outcome.changes.empty()) listener_.applied(outcome.changes);
  return std::string();
}

std::unique_ptr<raft::SnapshotSource> StoreMachine::snapshot(raft::Index index) {
  applied_index_ = index;
  return std::make_unique<TablesSnapshot>(files_, store_, index);
}

Status StoreMachine::restore(raft::Index index,
                             const std::shared_ptr<const raft::SnapshotData>& data) {
  const std::string text = SHOAL_TRY(raft::read_all(*data));
  Process::charge(Work::kByte, text.size());
  files_.tables = SHOAL_TRY(manager::wire::decode_snapshot(text));
  files_.tables_index = index;
  load_tables();
  listener_.replaced();
  return ok_status();
}

std::optional<worker::CachedCluster> WorkerFiles::load_cache() const {
  if (cache.empty()) return std::nullopt;
  Result<worker::CachedCluster> loaded = worker::decode_cache(cache, "the cache");
  SHOAL_CHECK(loaded.ok(), "the assignment cache does not load");
  const Bytes log(cache_log.begin(), cache_log.end());
  worker::apply_cache_changes(worker::decode_cache_log(log, cache), loaded->cluster,
                              loaded->assignments);
  return std::move(*loaded);
}

void WorkerDisk::write(Job change, Done done) {
  process_.work(Work::kFileWrite,
                lifetime_.guard([this, change = std::move(change), done = std::move(done)] {
                  const Status written = disk_.check_room();
                  if (written) change();
                  process_.post(lifetime_.guard(std::bind_front(done, written)));
                }));
}

void WorkerDisk::write_cache(bool appends, Job change, Done done) {
  const Job complete = [this, appends, change = std::move(change), done = std::move(done)] {
    if (appends && !log_is_whole_) return done(conflict("cannot continue after a failed write"));
    log_is_whole_ = !disk_.full();
    if (log_is_whole_) change();
    done(disk_.check_room());
  };
  process_.work(Work::kFileWrite, [this, complete] {
    disk_.submit(process_, kSyncLatency, lifetime_.guard(complete));
  });
}

// Call it before the endpoint's record changes. A daemon removes a record that is empty.
void WorkerDisk::remember_endpoint(const EndpointId& id) {
  auto& records = files_.records.attachments;
  const auto before = records.contains(id) ? std::optional(records.at(id)) : std::nullopt;
  files_.unsynced.add(process_.world().now(), [&records, id, before](bool emptied) {
    records.erase(id);
    if (before && !emptied) records.emplace(id, *before);
  });
}

template <typename Content>
void WorkerDisk::replace(Content& file, Content content) {
  files_.unsynced.add(process_.world().now(), [&file, before = file](bool emptied) {
    file = emptied ? Content() : before;
  });
  file = std::move(content);
}

void WorkerDisk::save_endpoint(worker::Attachment attachment, Done done) {
  const bool synced = worker::survives_reboot(attachment);
  const Job change = [this, synced, attachment = std::move(attachment)] {
    remember_endpoint(attachment.endpoint.id);
    files_.records.attachments[attachment.endpoint.id] = attachment;
    // The file system commits in order, so the earlier writes are safe too.
    if (synced) files_.unsynced.sync();
  };
  if (!synced) return write(change, std::move(done));
  disk_.submit(process_, kSyncLatency,
               [this, change, done = std::move(done)] { write(change, done); });
}

// A removal needs no room on the disk.
void WorkerDisk::forget_endpoint(const EndpointId& id, Done done) {
  process_.work(Work::kFileWrite, lifetime_.guard([this, id, done = std::move(done)] {
    remember_endpoint(id);
    files_.records.attachments.erase(id);
    process_.post(lifetime_.guard(std::bind_front(done, ok_status())));
  }));
}

void WorkerDisk::save_epoch(uint64_t epoch, Done done) {
  write([this, epoch] { replace(files_.records.epoch, epoch); }, std::move(done));
}

Status WorkerDisk::save_generation(const worker::GenerationFence::Record& record) {
  SHOAL_TRY(disk_.check_room());
  replace(files_.generation, record);
  return ok_status();
}

void WorkerDisk::save_cluster(worker::ClusterInfo cluster, worker::Catalogue::Content content,
                              Done done) {
  Process::charge(Work::kObject, content.networks.size() + content.services.size() +
                                     content.endpoints.size() + content.nodes.size());
  write_cache(
      false,
      [this, cache = worker::encode_cache(cluster, content, [] {})] {
        files_.whole_cache_bytes += cache.size();
        files_.cache = cache;
        const Bytes header = worker::begin_cache_log(cache);
        files_.cache_log.assign(header.begin(), header.end());
      },
      std::move(done));
}

void WorkerDisk::log_cluster_changes(worker::CacheChanges changes, Done done) {
  const Bytes records = worker::encode_cache_changes(changes);
  Process::charge(Work::kByte, records.size());
  write_cache(
      true,
      [&log = files_.cache_log, records] { log.insert(log.end(), records.begin(), records.end()); },
      std::move(done));
}

}  // namespace shoal::cluster_sim
