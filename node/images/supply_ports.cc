#include "node/images/supply_ports.h"

#include <algorithm>
#include <future>

#include "containers/engine/containers.h"
#include "manager/api/image_access.h"
#include "manager/security/data_key.h"
#include "manager/store/cluster_version.h"
#include "node/context.h"
#include "node/identity/live_files.h"

namespace shoal::node {
namespace {

// This leaves a worker that asks the time to try another manager.
constexpr std::chrono::seconds kConfirmReplicaTimeout{3};

// Call this on the strand.
Result<const manager::Store*> replica_of(const Context& c) {
  if (c.member.locked()) return manager::locked_error();
  const manager::Store* const store = c.manager ? &c.manager->manager().store() : nullptr;
  if (store != nullptr && store->cluster() != nullptr) return store;
  return unavailable("this manager has not loaded the cluster state yet: try again");
}

Status confirm_replica(Context& c) {
  const auto answer = std::make_shared<std::promise<Status>>();
  std::future<Status> confirmed = answer->get_future();
  c.strand.post([&c, answer] {
    if (const auto store = replica_of(c); !store) return answer->set_value(store.error());
    c.manager->manager().read([answer](const Status& status) { answer->set_value(status); });
  });
  if (confirmed.wait_for(kConfirmReplicaTimeout) == std::future_status::ready) {
    return confirmed.get();
  }
  return unavailable("the managers have no quorum at the moment: try again");
}

// Reads the images of all services only when something has changed. The strand owns it.
class NeededImagesCache {
 public:
  std::shared_ptr<const manager::NeededImages> of(const manager::Store& store, Instant now) {
    const std::vector<const manager::Service*> services = store.services();
    uint64_t newest = 0;
    for (const manager::Service* service : services) newest = std::max(newest, service->version);
    for (const auto& each : store.histories()) newest = std::max(newest, each.second.version);
    const State state{store.cluster()->id, services.size(), newest};
    // Other changes can only end a need, by ending a task, so they may be seen later.
    const bool outdated = store.applied_index() != index_ && now > read_at_ + kEndedTasksDelay;
    if (std::exchange(state_, state) == state && !outdated) return needed_;
    index_ = store.applied_index();
    read_at_ = now;
    return needed_ = std::make_shared<const manager::NeededImages>(manager::needed_images(store));
  }

 private:
  using State = std::tuple<ClusterId, size_t, uint64_t>;
  static constexpr Duration kEndedTasksDelay = std::chrono::seconds(10);

  std::optional<State> state_;
  uint64_t index_ = 0;
  Instant read_at_;
  std::shared_ptr<const manager::NeededImages> needed_;
};

}  // namespace

std::vector<worker::ManagerAddress> other_managers(Context& c) {
  std::vector<worker::ManagerAddress> out;
  if (!c.worker || !c.worker->worker().cluster()) return out;
  const worker::ClusterInfo& cluster = *c.worker->worker().cluster();
  const worker::ManagerAddresses& addresses = c.worker->session().addresses();
  for (const manager::Node& node : cluster.managers) {
    if (node.id == cluster.node.id || !node.addresses.control) continue;
    const bool down = node.status.state == manager::NodeState::kDown;
    const size_t place = down ? out.size() : c.rng.next() % (out.size() + 1);
    out.insert(
        out.begin() + static_cast<ptrdiff_t>(place),
        {node.id.str(), node.description.hostname, addresses.likeliest(*node.addresses.control)});
  }
  // A worker may reach its manager only at the address with which it joined.
  std::optional<HostPort> session = c.worker->session().manager();
  if (session) session = addresses.likeliest(*session);
  if (session && !c.manager &&
      std::ranges::count(out, *session, &worker::ManagerAddress::address) == 0) {
    out.insert(out.begin(), {session->str(), session->str(), *session});
  }
  return out;
}

worker::SupplyPorts make_supply_ports(Context& c) {
  worker::SupplyPorts ports;
  ports.role = [&c] {
    return c.strand.call([&c] {
      const bool is_manager = c.manager || c.member.locked();
      // The version never falls, so a follower's answer is safe.
      const auto store = replica_of(c);
      const bool may_pin_ids =
          store && manager::require_version(**store, manager::ClusterVersion::k0_7, "").ok();
      return worker::SupplyPorts::Role{c.worker != nullptr, is_manager,
                                       is_manager ? c.paths.state_dir : "", may_pin_ids};
    });
  };
  ports.managers = [&c] {
    worker::ImageSources sources;
    for (const auto& each : c.strand.call([&c] { return other_managers(c); })) {
      sources.push_back(
          worker::connect_image_source(each, live_identity_files(), c.containers->stop_token()));
    }
    return sources;
  };
  ports.needed = [&c, cache = std::make_shared<NeededImagesCache>()](
                     bool confirmed) -> worker::SupplyPorts::Needed {
    if (confirmed) SHOAL_TRY(confirm_replica(c));
    return c.strand.call([&]() -> worker::SupplyPorts::Needed {
      return cache->of(*SHOAL_TRY(replica_of(c)), c.clock.now());
    });
  };
  return ports;
}

worker::AdmitToImages make_image_admission(Context& c) {
  return [&c](const manager::Caller& caller, const std::vector<std::string>& keys) {
    return c.strand.call([&]() -> Status {
      return manager::admit_to_images(*SHOAL_TRY(replica_of(c)), caller, keys);
    });
  };
}

}  // namespace shoal::node
