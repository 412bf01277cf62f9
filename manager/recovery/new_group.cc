#include "manager/recovery/new_group.h"

#include <algorithm>
#include <utility>

#include "base/codec/bytes.h"
#include "manager/security/token.h"
#include "manager/store/refound.h"
#include "manager/wire/store_wire.h"
#include "raft/driver/refound.h"

namespace shoal::manager {

Result<NewGroup> plan_new_group(const Founder& founder, std::optional<Restoration> from,
                                WallTime now, Rng& rng) {
  raft::LogEnd end;
  Refounding how;
  how.control = founder.address;
  how.now = now;
  // With the time as its generation, a cluster that is restored from an old backup still ranks
  // above all that were forced or restored before it.
  const auto time = std::chrono::duration_cast<std::chrono::milliseconds>(how.now - WallTime{});
  how.min_generation = static_cast<uint64_t>(std::max<int64_t>(time.count(), 0));
  std::vector<Object> objects;
  NewGroup out;
  if (from) {
    end = {from->index, from->term};
    how.self = std::move(from->self);
    objects = std::move(from->objects);
    Store restored;
    for (const Object& object : objects) restored.load(object);
    SHOAL_TRY(restored.finish_load(end.index));
    SHOAL_TRY(founder.succession.record(restored, baseline_of(restored)));
    while (out.member.raft_id == 0) out.member.raft_id = rng.next();
    how.is_backup = from->is_backup;
    if (from->is_backup) {
      Bytes secrets(2 * kTokenSecretSize);
      rng.fill(secrets);
      how.worker_secret = as_text(secrets).substr(0, kTokenSecretSize);
      how.manager_secret = as_text(secrets).substr(kTokenSecretSize);
    }
  } else {
    // The raft id stays: it is in two files, and only one can change in one step. Nobody who knew
    // it is listened to any more.
    out.member.raft_id = founder.raft_id;
    const Baseline committed = baseline_of(founder.store);
    end = SHOAL_TRY(raft::replay_to_end(founder.log, founder.machine));
    const Node* self = founder.store.node(founder.node);
    if (self == nullptr) {
      return data_loss(
          "cannot force a new cluster: this manager is missing from its own copy of the cluster "
          "state; use another manager, or a backup");
    }
    how.self = *self;
    objects = founder.store.objects();
    if (const std::optional<ca::Successor> rival = founder.succession.rival()) {
      how.min_generation = std::max(how.min_generation, rival->generation() + 1);
    }
    SHOAL_TRY(
        founder.succession.record(founder.store, either_of(committed, baseline_of(founder.store))));
  }
  how.raft_id = out.member.raft_id;
  how.index = end.index + 1;
  objects = SHOAL_TRY(refounded(std::move(objects), how));
  // What could not be loaded must not become the cluster.
  Store trial;
  for (const Object& object : objects) trial.load(object);
  SHOAL_TRY(trial.finish_load(how.index));
  const raft::Member self{how.raft_id, founder.address.str(), false};
  out.member.members = {self};
  out.batch = raft::new_group(self, end, wire::encode_snapshot(objects));
  if (out.batch.snapshot->data->size() > raft::kMaxSnapshotBytes) {
    return resource_exhausted("the cluster state exceeds the maximum snapshot size");
  }
  return out;
}

}  // namespace shoal::manager
