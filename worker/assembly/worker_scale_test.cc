// The way from a gossip event or an attach to the desired kernel state: it is incremental, and
// gives the same result as the complete computation.
#include <gtest/gtest.h>

#include "gossip/table/tables.h"
#include "tests/fakes/counted_work.h"
#include "worker/assembly/reach_tracker.h"
#include "worker/assembly/worker_test_host.h"
#include "worker/overlay/operations.h"
#include "worker/overlay/paths/probe_transport.h"
#include "worker/overlay/paths/ready_probes.h"
#include "worker/overlay/reconcile/overlay_models.h"

namespace shoal::worker {
namespace {

constexpr uint32_t kChanges = 10;

manager::Node node(uint32_t number) {
  manager::Node out;
  out.id = NodeId(id_text("node" + std::to_string(number)));
  out.description.tunnel_key = id_text(std::to_string(number)) + "0000000";
  out.addresses.data_path = Ip::v4(0xac100001 + number);
  return out;
}

ServiceView service(uint32_t number, const std::string& on, uint32_t vip) {
  ServiceView out;
  out.name = "service" + std::to_string(number);
  out.id = ServiceId(id_text(out.name));
  out.networks = {{network(on).id, {}, {Ip::v4(0x0a004000 + vip)}}};
  return out;
}

// Workloads send on the network "front", so that its paths get heartbeats.
class FakeBusyTransport final : public ProbeTransport {
 public:
  uint64_t token() const override { return 1; }
  std::shared_ptr<void> listen(Strand&, std::function<void()>) override { return nullptr; }
  void send(const NetworkId&, ByteView, bool) override {}
  std::vector<std::pair<NetworkId, ProbeFrame>> receive() override { return {}; }
  Handshake handshake(const ProbeTarget&) const override { return {}; }
  uint32_t dropped_from(const Ip&) override { return 0; }
  void watch_traffic(const TrafficMeter::Overlays&) override {}
  std::set<NetworkId> busy_overlays() const override { return {network("front").id}; }
};

// A worker between real gossip tables and the real models and path checks. Its cluster has `size`
// nodes with one endpoint each, and as many services. A tenth of the nodes have failed. The first
// service has a backend on all but the first nodes.
class LargeCluster {
 public:
  LargeCluster(uint32_t size, PathTransport transport)
      : size_(size), transport_(transport), sequences_(size) {
    if (transport == PathTransport::kTunnel) {
      host_.managers.networks.at("front").spec.options["encrypted"] = "";
    }
    host_.disk.applies_log = false;
    host_.managers.networks.at("front").subnets.front().prefix = *Prefix::parse("10.0.0.0/16");
    Assignments all = host_.complete();
    for (uint32_t i = 0; i < size; ++i) {
      all.nodes.push_back(node(i));
      all.services.push_back(service(i, "front", i));
      if (i >= kChanges) all.services.front().backends.insert(backend(i));
      host_.gossip.members.push_back({node(i).id, {}, gossip::MemberState::kAlive});
    }
    host_.worker->assignments().publish(all, host_.loop.now());
    EXPECT_TRUE(host_.attach("front", "/ns/a", "web").ok());
    reach_ = std::make_unique<ReachTracker>(
        kSelf, *host_.worker, sockets_, host_.loop,
        std::make_unique<fakes::FakeLoop::LoopTimer>(host_.loop),
        [this](const auto& changes) { paths_.set_attention(changes, host_.loop.now()); });
    tables_.join(front_);
    for (uint32_t i = 0; i < size; ++i) {
      tables_.set_present(node(i).id, true);
      tables_.receive(
          {gossip::Tables::directory(), node(i).id, 1, 1, false, front_.str(), Bytes(8)}, {});
      announce(i, i, false);
    }
    deliver();
    for (uint32_t i = size - size / 10; i < size; ++i) {
      host_.gossip.observer->on_member({node(i).id, {}, gossip::MemberState::kFailed});
      tables_.set_present(node(i).id, false);
    }
    deliver();
    host_.loop.advance(std::chrono::minutes(1));
    deliver();
    EXPECT_EQ(host_.worker->peers().endpoints().size(), size - size / 10);
  }

  void remote_tasks_come_and_go() {
    for (uint32_t i = 0; i < kChanges; ++i) {
      for (const bool deleted : {false, true}) {
        announce(i, size_ + i, deleted);
        deliver();
        EXPECT_EQ(models_.state().remote.size(), deleted ? size_ : size_ + 1);
      }
    }
  }

  // These are the steps of a global service that stops first, and of one that starts.
  void nodes_leave_and_enter_the_overlay() {
    for (uint32_t i = 0; i < kChanges; ++i) {
      announce(i, i, true);
      deliver();
      EXPECT_EQ(probes_.ready().size(), size_ - 1);
      announce(i, i, false);
      const BackendEdit edit{service(0, "front", 0).id, backend(i).task, backend(i)};
      host_.worker->assignments().publish({.backend_edits = {edit}}, host_.loop.now());
      deliver();
      EXPECT_EQ(probes_.ready().size(), size_);
      EXPECT_EQ(host_.worker->services().reach().of(node(i).id, front_), Reachability::kUnproven);
      reach_->on_evidence({node(i).id, transport_}, PathEvidence::kPasses);
      deliver();
      EXPECT_EQ(host_.worker->services().reach().of(node(i).id, front_), Reachability::kReachable);
    }
  }

  void local_tasks_come_and_go() {
    for (uint32_t i = 0; i < kChanges; ++i) {
      EXPECT_TRUE(host_.attach("front", "/ns/b", "task").ok());
      deliver();
      EXPECT_TRUE(host_.detach("task").ok());
      deliver();
    }
  }

 private:
  ServiceView::Backend backend(uint32_t number) const {
    return {TaskId(id_text("task" + std::to_string(number))),
            node(number).id,
            {{front_, {Ip::v4(0x0a008000 + number)}}}};
  }

  void announce(uint32_t owner, uint32_t number, bool deleted) {
    const manager::Node from = node(owner);
    const std::string key = id_text("task" + std::to_string(number));
    const EndpointRecord record{"web." + from.id.str() + "." + key,
                                {"host" + std::to_string(number)},
                                {Ip::v4(0x0a008000 + number)},
                                Mac::from_random(uint64_t{100'000 + number} << 8),
                                *from.addresses.data_path};
    tables_.receive({front_, from.id, 1, ++sequences_.at(owner), deleted, key,
                     deleted ? Bytes() : encode_record(record)},
                    {});
  }

  void deliver() {
    gossip::Observer& observer = *host_.gossip.observer;
    for (const auto& [removed, network, key, owner, value] : tables_.take_events()) {
      removed ? observer.on_entry_removed(network, key, owner)
              : observer.on_entry(network, key, owner, value);
    }
    host_.loop.advance({});
    models_.set_state(host_.kernel.state);
    models_.update(1500);
    models_.all().at(front_).take_changes();
    EXPECT_NE(models_.find_used(front_), nullptr);
    probes_.set_wanted(models_.wanted().probes);
    if (probes_.update({front_}, [](ProbeTarget&) {})) {
      paths_.set_targets(probes_.ready(), host_.loop.now());
    }
    paths_.tick(host_.loop.now());
    paths_.take_effects();
  }

  const uint32_t size_;
  const PathTransport transport_;
  const NetworkId front_ = network("front").id;
  Host host_;
  gossip::Tables tables_{{}, kSelf, 1};
  std::vector<uint64_t> sequences_;  // by node
  OverlayModels models_;
  ReadyProbes probes_;
  FakeBusyTransport sockets_;
  PathChecker paths_{
      kSelf,
      1,
      {[](const NodeId&) { return false; }, [](const ProbeTarget&) { return Handshake(); },
       [](const ProbeTarget&) { return 0U; }},
      host_.rng};
  std::unique_ptr<ReachTracker> reach_;
};

TEST(WorkerScale, ATaskCostsTheSameInATenTimesLargerCluster) {
  SHOAL_RUN_COUNTED();
  for (const PathTransport transport : {PathTransport::kVxlan, PathTransport::kTunnel}) {
    LargeCluster small(100, transport);
    LargeCluster large(1000, transport);
    for (const auto change :
         {&LargeCluster::remote_tasks_come_and_go, &LargeCluster::local_tasks_come_and_go,
          &LargeCluster::nodes_leave_and_enter_the_overlay}) {
      const uint64_t before = count_instructions([&] { (small.*change)(); });
      EXPECT_LE(count_instructions([&] { (large.*change)(); }), 2 * before);
    }
  }
}

TEST(WorkerScale, AServiceThatKeepsItsVipsStartsNoPass) {
  Host host;
  ASSERT_TRUE(host.attach("front", "/ns/a", "web").ok());
  Assignments update;
  update.services = {service(1, "front", 1)};
  host.worker->assignments().publish(update, host.loop.now());
  host.loop.run();
  const int passes = host.kernel.passes;
  update.services.front().backends = {{TaskId(id_text("task")), kOther, {}}};
  host.worker->assignments().publish(update, host.loop.now());
  host.loop.run();
  EXPECT_EQ(host.kernel.passes, passes);
}

Assignments random_update(Rng& rng) {
  const auto few = [&rng] { return static_cast<uint32_t>(rng.below(4)); };
  Assignments update;
  const uint64_t choice = rng.below(5);
  if (choice == 0) {
    update.nodes = {node(few())};
    update.nodes.front().addresses.data_path = node(few()).addresses.data_path;
  } else if (choice == 1) {
    update.removed_nodes = {node(few()).id};
  } else if (choice == 2) {
    const uint32_t number = few();
    update.services = {service(number, few() < 2 ? "front" : "back", 4 * number + few())};
  } else if (choice == 3) {
    update.removed_services = {service(few(), "front", 0).id};
  } else {
    update.networks = {network(few() < 2 ? "front" : "back")};
    update.networks.front().vni = {5000 + few()};
  }
  return update;
}

std::vector<OverlayNetwork> networks_from_scratch(const Worker& worker) {
  std::vector<OverlayNetwork> networks;
  for (const auto& [id, known] : worker.catalogue().networks()) {
    if (worker.sandboxes().table().on_network(id).empty()) continue;
    OverlayNetwork& overlay = networks.emplace_back(overlay_of(*known));
    for (const auto& [service_id, view] : worker.catalogue().services()) {
      const ServiceView::Network& joined = view->networks.front();
      if (joined.id == id) overlay.vips.push_back(joined.vips.front());
    }
  }
  return networks;
}

TEST(WorkerScale, TheKeptStateEqualsOneBuiltFromScratch) {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    SeededRng rng(seed);
    Host host;
    std::set<std::string> attached;
    for (int step = 0; step < 100; ++step) {
      const std::string name = rng.below(2) == 0 ? "front" : "back";
      if (rng.below(5) != 0) {
        host.worker->assignments().publish(random_update(rng), host.loop.now());
      } else if (attached.erase(name) != 0) {
        ASSERT_TRUE(host.detach(name).ok());
      } else {
        attached.insert(name);
        ASSERT_TRUE(host.attach(name, "/ns/a", name).ok());
      }
      host.loop.run();
      const WorkerState& state = host.kernel.state;
      ASSERT_TRUE(state.networks == networks_from_scratch(*host.worker)) << seed << " " << step;
      ASSERT_TRUE(state.tunnel_hosts == tunnel_hosts_of(host.worker->catalogue().nodes(), kSelf))
          << seed << " " << step;
    }
  }
}

}  // namespace
}  // namespace shoal::worker
