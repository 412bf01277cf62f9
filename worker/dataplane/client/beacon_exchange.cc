#include "worker/dataplane/client/beacon_exchange.h"

#include <algorithm>

#include "base/runtime/log.h"
#include "model/nat.h"
#include "vxlan/crypt/noise.h"
#include "worker/dataplane/wire/codec.h"

namespace shoal::worker::dataplane {
namespace {

std::optional<HostPort> beacon_address(const manager::Node& from, const manager::Node& to) {
  std::optional<HostPort> address = manager::gossip_address_of(to.addresses);
  if (address && manager::is_behind_nat(from) && to.addresses.virtual_address) {
    address->ip = *to.addresses.virtual_address;
  }
  return address;
}

class SupervisedPresence final : public PresenceLink {
 public:
  explicit SupervisedPresence(std::unique_ptr<PartClient> part) : part_(std::move(part)) {}

  Sync sync() override { return part_->sync(); }
  // If the process is lost, the next review() sends the targets again.
  void post(const PresenceRequest& request) override {
    part_->post({encode(request)}, [](const Result<Payload>&) {});
  }

 private:
  std::unique_ptr<PartClient> part_;
};

}  // namespace

ConnectPresence presence_of(Supervisor& supervisor) {
  return [&supervisor](std::function<void()> on_lost) {
    return std::make_unique<SupervisedPresence>(
        supervisor.connect(PartId::kPresence, {std::move(on_lost)}));
  };
}

BeaconExchange::BeaconExchange(Options options, const std::map<NodeId, manager::Node>& nodes,
                               const ConnectPresence& connect, Strand& strand, const Clock& clock)
    : options_(std::move(options)),
      nodes_(nodes),
      clock_(clock),
      kept_(options_.timeout),
      timer_(strand.make_timer()),
      pulse_timer_(strand.make_timer()) {
  const auto on_lost = [&strand, work = lifetime_.guard([this] { review(false); })] {
    strand.post(work);
  };
  part_ = connect(on_lost);
}

BeaconExchange::~BeaconExchange() = default;

const BeaconExchange::PairKeys* BeaconExchange::keys_of(const manager::Node& node) {
  const std::string& tunnel_key = node.description.tunnel_key;
  vxlan::PublicKey theirs{};
  if (node.id == options_.self || tunnel_key.size() != theirs.size()) return nullptr;
  const auto known = keys_.find(node.id);
  if (known != keys_.end() && known->second.tunnel_key == tunnel_key) return &known->second;
  std::ranges::copy(as_bytes(tunnel_key), theirs.begin());
  // The keys of split() depend only on the Diffie-Hellman result.
  vxlan::NoiseState state({}, theirs);
  if (!state.mix_dh(options_.tunnel_secret, theirs)) return nullptr;
  const crypto::SecretKey shared = state.split(true).send;
  const auto key = [&shared](const NodeId& from, const NodeId& to) {
    return crypto::derive_key(shared, "shoal beacon " + from.str() + " " + to.str());
  };
  const PairKeys keys{tunnel_key, key(options_.self, node.id), key(node.id, options_.self)};
  return &keys_.insert_or_assign(node.id, keys).first->second;
}

std::vector<BeaconTarget> BeaconExchange::targets() {
  std::erase_if(keys_, [this](const auto& item) { return !nodes_.contains(item.first); });
  std::vector<BeaconTarget> out;
  const auto self = nodes_.find(options_.self);
  if (!wanted_ || self == nodes_.end()) return out;
  // The witnesses are the next nodes by ID, so that each node is a witness for equally many.
  auto next = self;
  while (true) {
    if (++next == nodes_.end()) next = nodes_.begin();
    if (next == self) return out;
    const manager::Node& node = next->second;
    const std::optional<HostPort> address = beacon_address(self->second, node);
    const PairKeys* const keys = keys_of(node);
    const bool early = out.size() < kEarlyWitnesses || node.spec.role == manager::Role::kManager;
    if (address && keys != nullptr) out.push_back({*address, keys->send, early});
  }
}

void BeaconExchange::review(bool nodes_changed) {
  const Sync sync = part_->sync();
  const bool wanted_before = std::exchange(wanted_, options_.wants_keeping());
  if (sync == Sync::kCurrent && !nodes_changed && wanted_ == wanted_before) return;
  if (sync == Sync::kFresh) sent_.clear();
  std::vector<BeaconTarget> now = targets();
  if (sync != Sync::kAdopted && now == sent_) return;
  sent_ = std::move(now);
  part_->post(SetBeacons{options_.self, sent_});
  pulse_later();
}

// A pulse without targets would keep an idle process alive.
void BeaconExchange::pulse_later() {
  if (sent_.empty()) return pulse_timer_->cancel();
  pulse_timer_->wake_at(clock_.now() + kPulseInterval, [this] {
    part_->post(Pulse());
    pulse_later();
  });
}

void BeaconExchange::receive(ByteView datagram) {
  const std::optional<Beacon> beacon = parse_beacon(datagram);
  if (!beacon) return;
  const auto sender = nodes_.find(beacon->sender);
  const PairKeys* const keys = sender == nodes_.end() ? nullptr : keys_of(sender->second);
  if (keys == nullptr || !is_authentic_beacon(datagram, keys->receive)) return;
  if (const auto until = kept_.receive(*beacon, clock_.now(), clock_.wall())) {
    options_.on_beacon(beacon->sender, *until);
  }
  report_changes();
}

void BeaconExchange::report_changes() {
  for (const KeptNodes::Change& change : kept_.take_changes()) {
    if (change.until && !change.renewed) {
      log::info("worker",
                "keeping the workloads of a node whose daemon is down or stalled node={} until={}",
                change.node.str(), to_rfc3339(*change.until));
    } else if (!change.until) {
      log::info("worker", "the beacons of a node have ended node={}", change.node.str());
    }
    options_.on_kept(change);
  }
  if (ticking_ || kept_.empty()) return;
  ticking_ = true;
  const Instant due = clock_.now() + kBeaconInterval;
  timer_->wake_at(due, [this, due] {
    ticking_ = false;
    const Instant now = clock_.now();
    kept_.resume(now - due, now);
    kept_.tick(now);
    report_changes();
  });
}

void stop_beacons(Supervisor& supervisor) {
  const std::unique_ptr<PartClient> part = supervisor.connect(PartId::kPresence, {});
  // A process that does not answer is replaced, which ends the beacons too.
  if (part->sync() != Sync::kFresh) (void)part->call({encode(PresenceRequest(SetBeacons()))});
}

}  // namespace shoal::worker::dataplane
