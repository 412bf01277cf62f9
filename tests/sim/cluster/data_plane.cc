#include "tests/sim/cluster/data_plane.h"

#include <utility>

#include "tests/sim/cluster/fakes/gossip_transport.h"

namespace shoal::cluster_sim {

namespace dataplane = worker::dataplane;

crypto::SecretKey tunnel_secret_of(const NodeId& node) {
  return crypto::derive_key(crypto::Key{}, node.view());
}

class DataPlane::Link final : public dataplane::PresenceLink {
 public:
  Link(DataPlane& owner, Job on_lost)
      : owner_(owner),
        on_lost_(std::move(on_lost)),
        news_(owner.process_ ? dataplane::Sync::kAdopted : dataplane::Sync::kFresh) {
    owner_.link_ = this;
  }
  ~Link() override {
    owner_.link_ = nullptr;
    owner_.release();
  }
  Link(const Link&) = delete;
  Link& operator=(const Link&) = delete;

  dataplane::Sync sync() override { return std::exchange(news_, dataplane::Sync::kCurrent); }
  void post(const dataplane::PresenceRequest& request) override {
    Process::charge(Work::kPacket);
    if (news_ == dataplane::Sync::kCurrent) owner_.handle(request);
  }
  void lose() {
    news_ = dataplane::Sync::kFresh;
    on_lost_();
  }

 private:
  DataPlane& owner_;
  Job on_lost_;
  dataplane::Sync news_;
};

DataPlane::DataPlane(Network& network, Machine& machine) : network_(network), machine_(machine) {
  network_.world().every(5s, [this] { check_hold(); });
}

// The daemon's supervisor has a thread of its own, which only a pause stops.
void DataPlane::check_hold() {
  const Instant now = network_.world().now();
  if (link_ != nullptr && !machine_.cpu.paused) held_until_ = now + dataplane::kDefaultHold;
  if (now >= held_until_ && runs()) machine_.data_plane.lose();
}

std::unique_ptr<dataplane::PresenceLink> DataPlane::connect(Job on_lost) {
  held_until_ = network_.world().now() + dataplane::kDefaultHold;
  return std::make_unique<Link>(*this, std::move(on_lost));
}

void DataPlane::kill() {
  machine_.data_plane.lose();
  if (!process_) return;
  process_->exit(false);
  timer_.reset();
  sender_.reset();
  process_.reset();
  if (link_ != nullptr) link_->lose();
}

void DataPlane::stop_beacons() {
  if (process_) handle(dataplane::SetBeacons());
}

void DataPlane::handle(dataplane::PresenceRequest request) {
  World& world = network_.world();
  if (!process_) {
    process_ = std::make_shared<Process>(world, machine_.index, cpu_);
    timer_ = process_->make_timer();
    sender_.emplace(world.rng());
  }
  process_->post([this, &world, request = std::move(request)] {
    sender_->renew(world.now() + dataplane::kDefaultHold);
    sender_->handle(request, world.now());
    send_beacons();
  });
}

void DataPlane::release() {
  if (!process_) return;
  process_->post([this] {
    sender_->release(network_.world().now());
    send_beacons();
  });
}

void DataPlane::send_beacons() {
  const World& world = network_.world();
  for (auto& datagram : sender_->tick(world.now(), world.wall())) {
    FakeGossipTransport::send(network_, machine_.index, datagram.to, std::move(datagram.bytes));
  }
  timer_->wake_at(sender_->next_deadline(), [this] { send_beacons(); });
}

}  // namespace shoal::cluster_sim
