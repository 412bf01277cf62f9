#include "tests/sim/cluster/disk_steps.h"

#include <algorithm>
#include <string>
#include <utility>

#include "manager/state_layout.h"
#include "node/membership/member.h"
#include "tests/sim/cluster/data_plane.h"
#include "vxlan/crypt/noise.h"

namespace shoal::cluster_sim {
namespace {

using node::membership::File;
using node::membership::Snapshot;

class SimulatedDiskSteps final : public node::membership::DiskSteps {
 public:
  explicit SimulatedDiskSteps(DaemonContext& context)
      : context_(context), machine_(context.machine) {}

  bool has(File file) override {
    const ManagerFiles& manager = machine_.manager_files;
    if (file == File::kManagerState) return manager.raft_id != 0;
    if (file == File::kManagerLock) {
      return manager.raft_id != 0 && (machine_.autolock || !manager.unlock_key.empty());
    }
    if (file == File::kSuccessor) {
      return manager.small_files.contains(manager::successor_path(machine_.manager_dir()));
    }
    if (file == File::kGeneration) return machine_.worker_files.generation.generation.has_value();
    return machine_.markers.contains(file);
  }
  Status create(File file) override {
    SHOAL_TRY(write());
    machine_.markers.insert(file);
    return ok_status();
  }
  Status remove(File file) override {
    if (!has(file)) return ok_status();
    context_.sync();
    machine_.markers.erase(file);
    if (file == File::kGeneration) machine_.worker_files.generation = {};
    return ok_status();
  }

  Result<node::Identity> load_identity() override {
    if (machine_.identity) return *machine_.identity;
    const node::membership::IdentityEvidence found{
        .unfinished = has(File::kUnfinished),
        .attachments = !machine_.worker_files.records.attachments.empty(),
        .manager_state = has(File::kManagerState)};
    return expects_identity(found) ? data_loss("node.state is missing")
                                   : not_found("this host is not a node");
  }
  Status save_identity(const node::Identity& identity) override {
    SHOAL_TRY(write());
    machine_.identity = identity.as_stored();
    return write_pem_files(identity);
  }
  Status write_pem_files(const node::Identity& identity) override {
    manager::Caller& certificate = context_.network.host(machine_.index).certificate;
    if (certificate.node != identity.node) SHOAL_TRY(write());
    certificate = {
        true, identity.node, identity.cluster,
        identity.has_manager_certificate() ? manager::Role::kManager : manager::Role::kWorker};
    machine_.node.id = identity.node;
    machine_.node.description.tunnel_key =
        as_text(vxlan::KeyPair::from_secret(tunnel_secret_of(identity.node)).public_key);
    return ok_status();
  }
  void remove_identity() override {
    if (machine_.identity) context_.sync();
    machine_.identity.reset();
    context_.network.host(machine_.index).certificate = {};
  }

  void warn_if_attachments_lost() override {}
  void remove_worker_state() override {
    context_.next_part();
    machine_.worker_files = {.generation = machine_.worker_files.generation};
  }
  Status remove_manager_state() override {
    if (has(File::kManagerState)) context_.sync();
    machine_.manager_files = {};
    return ok_status();
  }
  // Nothing reads a superseded copy, so only the damaged state is kept.
  Status move_manager_state_aside(Aside /*cause*/) override {
    SHOAL_TRY(write());
    return remove_manager_state();
  }
  Status copy_manager_state() override { return write(); }
  void expire_manager_copies() override {}
  std::optional<Damaged> newest_damaged_state(const std::string& unlock_key) override {
    if (!machine_.damaged_state) return std::nullopt;
    const auto is_locked = [&unlock_key](const manager::Object& object) {
      const auto* const cluster = std::get_if<manager::Cluster>(&object);
      return cluster != nullptr && cluster->unlock_key != unlock_key;
    };
    return Damaged{"damaged", std::ranges::any_of(machine_.damaged_state->objects, is_locked)};
  }
  Result<Snapshot> salvage(const std::string& /*path*/,
                           const std::string& /*unlock_key*/) override {
    if (!machine_.damaged_state) return data_loss("nothing can be read");
    return *machine_.damaged_state;
  }
  Status lock_old_copies(const std::string& /*unlock_key*/) override { return ok_status(); }
  bool is_from_other_host() override { return false; }
  // On a full disk, a daemon removes the earlier record, which has the same effect.
  void record_host() override { machine_.daemon_ran_since_boot = true; }

 private:
  Status write() {
    context_.sync();
    return machine_.disk.check_room();
  }

  DaemonContext& context_;
  Machine& machine_;
};

}  // namespace

std::unique_ptr<node::membership::DiskSteps> make_disk_steps(DaemonContext& context) {
  return std::make_unique<SimulatedDiskSteps>(context);
}

}  // namespace shoal::cluster_sim
