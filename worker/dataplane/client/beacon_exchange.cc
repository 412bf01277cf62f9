#include "worker/dataplane/client/beacon_exchange.h"

#include <utility>

#include "base/runtime/log.h"
#include "worker/dataplane/wire/codec.h"

namespace shoal::worker::dataplane {
namespace {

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
      keys_(options_.self, options_.tunnel_secret),
      kept_(options_.timeout),
      timer_(strand.make_timer()),
      pulse_timer_(strand.make_timer()) {
  const auto on_lost = [&strand, work = lifetime_.guard([this] { review(false); })] {
    strand.post(work);
  };
  part_ = connect(on_lost);
}

BeaconExchange::~BeaconExchange() = default;

void BeaconExchange::review(bool nodes_changed) {
  const Sync sync = part_->sync();
  const bool wanted_before = std::exchange(wanted_, options_.wants_keeping());
  if (sync == Sync::kCurrent && !nodes_changed && wanted_ == wanted_before) return;
  if (sync == Sync::kFresh) sent_.clear();
  keys_.keep_only(nodes_);
  std::vector<BeaconTarget> now = wanted_ ? keys_.targets(nodes_) : std::vector<BeaconTarget>();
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
  const BeaconKeys::Pair* const keys = sender == nodes_.end() ? nullptr : keys_.of(sender->second);
  if (keys == nullptr || !is_authentic_beacon(datagram, keys->receive)) return;
  if (const auto until = kept_.receive(*beacon, clock_.now(), clock_.wall())) {
    options_.on_beacon(beacon->sender, *until);
    if (beacon->daemon_runs) options_.on_daemon_runs(beacon->sender);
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
