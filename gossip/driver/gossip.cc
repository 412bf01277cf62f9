#include "gossip/driver/gossip.h"

#include "base/codec/probe_marker.h"
#include "base/runtime/log.h"
#include "gossip/driver/datagrams.h"
#include "gossip/driver/rate_limit.h"
#include "gossip/driver/readmission.h"
#include "gossip/driver/relays.h"
#include "gossip/driver/sockets.h"
#include "gossip/node/core.h"
#include "gossip/wire/guard.h"

namespace shoal::gossip {
namespace {

// Batches of datagrams taken per turn of the strand, so that a flood leaves turns to others.
constexpr int kReceiveBatches = 2;
// While the socket holds more, time is not judged, as the answer that is waited for may be among
// it; but no flood holds the clock for longer than this.
constexpr Duration kMaxPutOff = std::chrono::milliseconds(100);
// A deadline in the past wakes no sooner than this: no core can spin the strand.
constexpr Duration kMinWait = std::chrono::milliseconds(1);

static_assert(Gossip::kMaxSeeds == Swim::kMaxSeeds);

// What runs; kept alive by the handle, and weakly known to what it started.
class Driver : public std::enable_shared_from_this<Driver> {
 public:
  Driver(const Config& config, KeyRing keys, std::unique_ptr<Transport> transport,
         OpenTransport open, Strand& strand, Clock& clock, Rng& rng, Observer& observer)
      : strand_(strand),
        clock_(clock),
        rng_(rng),
        observer_(observer),
        guard_(config.cluster, config.self, config.epoch, std::move(keys), rng),
        core_({config.self, config.advertise, config.epoch,
               packet_budget(config.advertise.ip, config.link_mtu), config.swim, config.table},
              rng, clock.now()),
        tcp_timeout_(config.swim.tcp_timeout),
        bound_(config.bind),
        advertised_(config.advertise),
        transport_(std::move(transport)),
        open_(std::move(open)),
        rate_limit_(rng.next()),
        timer_(strand.make_timer()),
        location_{config.bind, config.advertise, config.link_mtu} {}

  void start() {
    transport_->start(stream_hooks());
    wait_datagrams(*transport_);
    wake_soon();
  }
  void stop();
  // Runs the core at the end of this turn of the strand.
  void wake_soon();
  void set_keys(KeyRing keys) { guard_.set_keys(std::move(keys)); }
  void leave(std::function<void()> done);
  Status relocate(const Location& location);
  Status set_second_network(std::optional<SecondNetwork> network);
  void send_as_is(const HostPort& to, ByteView datagram);

  Core& core() { return core_; }
  Instant now() const { return clock_.now(); }
  Counters counters() const;
  const HostPort& bound() const { return bound_; }
  const HostPort& advertised() const { return advertised_; }

 private:
  Transport::Hooks stream_hooks() {
    return {[this](PacketKind kind, ByteView header) { return guard_.check_header(kind, header); },
            [this](std::span<uint8_t> question) { return answer(question); },
            [this](DropReason reason) { core_.count_drop(reason); }};
  }
  void announce_location();
  HostPort route_to(const Peer& peer, const HostPort& address) const;
  void wait_datagrams(Transport& transport);
  bool receive_datagrams();
  bool receive_from(Transport& transport);
  void receive(const Transport::Received& received, Instant now);
  Bytes answer(std::span<uint8_t> question);
  std::optional<ByteView> open_answer(std::optional<Bytes>& sealed, const QuestionName& question);
  void ask(Effects::Exchange exchange);
  void probe(Effects::TcpProbe probe);
  void send(const Effects::Datagram& datagram);
  void run();
  void step(bool drained);
  void tell(const Effects& effects);

  Strand& strand_;
  Clock& clock_;
  Rng& rng_;
  Observer& observer_;
  Guard guard_;
  Core core_;
  Duration tcp_timeout_;
  HostPort bound_;
  HostPort advertised_;
  std::unique_ptr<Transport> transport_;
  OpenTransport open_;
  SourceRateLimit rate_limit_;
  std::unique_ptr<Timer> timer_;
  Location location_;
  std::optional<SecondNetwork> second_;
  // A socket that is bound to one address does not serve the second network.
  std::unique_ptr<Transport> second_transport_;
  std::function<void()> left_;
  bool waking_ = false;     // A run is posted.
  bool has_input_ = false;  // The core has received a datagram since its last tick.
  Instant timer_at_ = Instant::max();
  std::optional<Instant> put_off_;  // since when the tick waits for the socket to be empty
  bool stopped_ = false;
  uint64_t packets_received_ = 0;
  uint64_t bytes_received_ = 0;
};

void Driver::stop() {
  if (stopped_) return;
  stopped_ = true;
  transport_->close();
  if (second_transport_) second_transport_->close();
  timer_->cancel();
}

void Driver::wake_soon() {
  if (waking_ || stopped_) return;
  waking_ = true;
  strand_.post([weak = weak_from_this()] {
    const auto self = weak.lock();
    if (!self) return;
    self->waking_ = false;
    self->run();
  });
}

void Driver::run() {
  if (!stopped_) step(receive_datagrams());
}

// `drained`: the socket is empty.
void Driver::step(bool drained) {
  const Instant now = clock_.now();
  if (!drained && now - put_off_.value_or(now) < kMaxPutOff) {
    put_off_ = put_off_.value_or(now);
    return wake_soon();
  }
  put_off_.reset();
  has_input_ = false;
  core_.tick(now);
  Effects effects = core_.take_effects(now);
  for (const Effects::Datagram& datagram : effects.datagrams) send(datagram);
  transport_->flush();
  if (second_transport_) second_transport_->flush();
  if (transport_->take_too_large()) core_.too_large(now);
  for (Effects::Exchange& exchange : effects.exchanges) ask(std::move(exchange));
  for (Effects::TcpProbe& asked : effects.tcp_probes) probe(std::move(asked));
  tell(effects);
  if (stopped_) return;
  // Most packets leave the deadline as it is.
  const Instant next = std::max(core_.next_deadline(), now + kMinWait);
  if (std::exchange(timer_at_, next) == next) return;
  timer_->wake_at(next, [weak = weak_from_this()] {
    const auto self = weak.lock();
    if (!self) return;
    self->timer_at_ = Instant::max();
    self->run();
  });
}

void Driver::tell(const Effects& effects) {
  for (const NodeId& member : effects.healed) {
    if (!stopped_) observer_.on_healed(member);
  }
  for (const MemberInfo& member : effects.members) {
    if (stopped_) return;
    log::debug("gossip", "member state changed node={} address={} state={}", member.id.str(),
               member.address.str(), to_string(member.state));
    observer_.on_member(member);
  }
  for (const Tables::Event& event : effects.entries) {
    if (stopped_) return;
    if (event.removed) {
      observer_.on_entry_removed(event.network, event.key, event.owner);
    } else {
      observer_.on_entry(event.network, event.key, event.owner, event.value);
    }
  }
  for (const Note& note : effects.notes) {
    if (stopped_) return;
    observer_.on_note(note.origin, note.body);
  }
  if (effects.left && left_) std::exchange(left_, nullptr)();
}

void Driver::leave(std::function<void()> done) {
  left_ = std::move(done);
  core_.leave(clock_.now());
  wake_soon();
}

Status Driver::relocate(const Location& location) {
  if (location.bind != bound_) {
    SHOAL_TRY(transport_->rebind(location.bind));
    bound_ = location.bind;
    wait_datagrams(*transport_);
  }
  location_ = location;
  announce_location();
  return ok_status();
}

Status Driver::set_second_network(std::optional<SecondNetwork> network) {
  const bool moved = !network || !second_ || network->address != second_->address;
  if (moved && network && !bound_.ip.is_unspecified()) {
    const HostPort at{network->address.ip, bound_.port};
    second_transport_ = SHOAL_TRY(open_(at, true));
    second_transport_->start(stream_hooks());
    wait_datagrams(*second_transport_);
  }
  if (!network) second_transport_.reset();
  const bool same_location =
      !moved && network->advertised == second_->advertised && network->mtu == second_->mtu;
  second_ = std::move(network);
  if (!same_location) announce_location();
  return ok_status();
}

void Driver::announce_location() {
  advertised_ = location_.advertise;
  if (second_ && second_->advertised) advertised_.ip = second_->address.ip;
  const size_t mtu = second_ ? std::min(location_.link_mtu, second_->mtu) : location_.link_mtu;
  core_.relocate(advertised_, packet_budget(location_.advertise.ip, mtu), clock_.now());
  guard_.set_epoch(core_.epoch());
  wake_soon();
}

HostPort Driver::route_to(const Peer& peer, const HostPort& address) const {
  if (!second_) return address;
  const auto detour = second_->detours.find(peer.id);
  return detour == second_->detours.end() ? address : detour->second;
}

void Driver::wait_datagrams(Transport& transport) {
  transport.wait([weak = weak_from_this(), &transport] {
    const auto self = weak.lock();
    if (!self || self->stopped_) return;
    const bool drained = self->receive_datagrams();
    self->wait_datagrams(transport);
    // A run that is posted takes the input along.
    if (self->has_input_ && !self->waking_) self->step(drained);
  });
}

// True when the sockets are empty.
bool Driver::receive_datagrams() {
  const bool second_drained = !second_transport_ || receive_from(*second_transport_);
  return receive_from(*transport_) && second_drained;
}

bool Driver::receive_from(Transport& transport) {
  for (int i = 0; i < kReceiveBatches; ++i) {
    const std::span<const Transport::Received> batch = transport.receive();
    const Instant now = clock_.now();
    for (const Transport::Received& received : batch) receive(received, now);
    if (batch.size() < Transport::kBatch) return true;
  }
  return false;
}

void Driver::receive(const Transport::Received& received, Instant now) {
  if (is_port_probe(received.packet)) {
    return observer_.on_marked_datagram(received.from, received.packet);
  }
  ++packets_received_;
  bytes_received_ += received.packet.size();
  if (!received.whole) return core_.count_drop(DropReason::kTooLong);
  // What cannot open anyway costs its address nothing; what may, costs work.
  DropReason drop = guard_.check_header(PacketKind::kDatagram, received.packet);
  if (drop == DropReason::kOtherReceiver) {
    core_.call(received.from, now);
    has_input_ = true;
  }
  if (drop == DropReason::kNone && !rate_limit_.admit(received.from.ip, now)) {
    drop = DropReason::kRateLimited;
  }
  if (drop != DropReason::kNone) return core_.count_drop(drop);
  const Guard::Opened opened = guard_.open(PacketKind::kDatagram, received.packet);
  if (opened.drop == DropReason::kUnknownSession) core_.call(received.from, now);
  if (opened.drop != DropReason::kNone) return core_.count_drop(opened.drop);
  if (opened.open) {
    core_.receive_open(received.from, opened.plain, now);
  } else {
    core_.receive_packet(received.from, opened.plain, now);
  }
  guard_.set_epoch(core_.epoch());
  has_input_ = true;
}

// Sealed where it is sent from.
void Driver::send(const Effects::Datagram& datagram) {
  const HostPort to = route_to(datagram.peer, datagram.to);
  const bool second = second_transport_ && second_->address.contains(to.ip);
  Transport& out = second ? *second_transport_ : *transport_;
  out.add(to, guard_.seal(out.next(), PacketKind::kDatagram, datagram.peer, datagram.plain));
}

void Driver::send_as_is(const HostPort& to, ByteView datagram) {
  if (stopped_ || datagram.size() > transport_->next().size()) return;
  std::ranges::copy(datagram, transport_->next().begin());
  transport_->add(to, datagram.size());
  transport_->flush();
}

Bytes Driver::answer(std::span<uint8_t> question) {
  const Guard::Opened opened = guard_.open(PacketKind::kQuestion, question);
  if (opened.drop != DropReason::kNone) {
    core_.count_drop(opened.drop);
    return {};
  }
  const Bytes plain = core_.answer_exchange(opened.plain, clock_.now());
  guard_.set_epoch(core_.epoch());
  wake_soon();
  if (plain.empty()) return {};
  return guard_.seal(PacketKind::kAnswer, opened.sender(), plain, opened.question);
}

// Where it lies; none when it does not open.
std::optional<ByteView> Driver::open_answer(std::optional<Bytes>& sealed,
                                            const QuestionName& question) {
  if (!sealed) return std::nullopt;
  const Guard::Opened opened = guard_.open(PacketKind::kAnswer, *sealed, question);
  if (opened.drop == DropReason::kNone) return opened.plain;
  core_.count_drop(opened.drop);
  return std::nullopt;
}

void Driver::ask(Effects::Exchange exchange) {
  Bytes sealed = guard_.seal(PacketKind::kQuestion, exchange.peer, exchange.plain);
  const auto finish = [weak = weak_from_this(), id = exchange.id,
                       question = guard_.asked()](std::optional<Bytes> answer) {
    const auto self = weak.lock();
    if (!self || self->stopped_) return;
    self->core_.finish_exchange(id, self->open_answer(answer, question), self->clock_.now());
    self->guard_.set_epoch(self->core_.epoch());
    self->wake_soon();
  };
  transport_->ask(route_to(exchange.peer, exchange.to), std::move(sealed), finish);
}

void Driver::probe(Effects::TcpProbe probe) {
  Bytes sealed = guard_.seal(PacketKind::kQuestion, probe.peer, probe.plain);
  const auto finish = [weak = weak_from_this(), id = probe.id, question = guard_.asked()](
                          Reach reach, std::optional<Bytes> answer) {
    const auto self = weak.lock();
    if (!self || self->stopped_) return;
    self->core_.finish_tcp_probe(id, reach, self->open_answer(answer, question),
                                 self->clock_.now());
    self->guard_.set_epoch(self->core_.epoch());
    self->wake_soon();
  };
  transport_->probe(route_to(probe.peer, probe.to), std::move(sealed), tcp_timeout_, finish);
}

Counters Driver::counters() const {
  Counters all = core_.counters();
  all.packets_sent = transport_->sent().packets;
  all.packets_received = packets_received_;
  all.bytes_sent = transport_->sent().bytes;
  all.bytes_received = bytes_received_;
  all.sends_failed = transport_->sent().failed;
  return all;
}

class Handle final : public Gossip, public Relays, public Readmission {
 public:
  explicit Handle(std::shared_ptr<Driver> driver) : driver_(std::move(driver)) {}
  ~Handle() override { driver_->stop(); }

  Status set_keys(KeyRing keys) override {
    SHOAL_TRY(keys.validate());
    driver_->set_keys(std::move(keys));
    return ok_status();
  }
  void set_seeds(std::vector<HostPort> seeds) override {
    driver_->core().set_seeds(std::move(seeds), driver_->now());
    driver_->wake_soon();
  }
  Status relocate(const Location& location) override { return driver_->relocate(location); }
  uint64_t probes_received() const override { return driver_->core().probes_received(); }
  Status set_second_network(std::optional<SecondNetwork> network) override {
    return driver_->set_second_network(std::move(network));
  }
  void check_address(const NodeId& node, const HostPort& address) override {
    driver_->core().check_address(node, address);
    driver_->wake_soon();
  }
  std::optional<Instant> answered_at(const NodeId& node, const HostPort& address) const override {
    return driver_->core().address_checks().answered(node, address);
  }
  void join_network(const NetworkId& network) override {
    driver_->core().join_network(network, driver_->now());
    driver_->wake_soon();
  }
  void leave_network(const NetworkId& network) override {
    driver_->core().leave_network(network);
    driver_->wake_soon();
  }
  Status upsert(const NetworkId& network, std::string key, Bytes value) override {
    driver_->wake_soon();
    return driver_->core().upsert(network, key, std::move(value));
  }
  void remove(const NetworkId& network, const std::string& key) override {
    driver_->core().remove(network, key);
    driver_->wake_soon();
  }
  void readmit(const NodeId& node) override { driver_->core().readmit(node); }
  void forget(const NodeId& node) override {
    driver_->core().forget(node, driver_->now());
    driver_->wake_soon();
  }
  std::optional<Instant> heard(const NodeId& node) const override {
    return driver_->core().swim().heard(node);
  }
  void ping(const std::vector<NodeId>& nodes) override {
    driver_->core().ping(nodes);
    driver_->wake_soon();
  }
  void send_marked_datagram(const HostPort& to, ByteView datagram) override {
    driver_->send_as_is(to, datagram);
  }
  void send_note(const NodeId& to, Bytes body, bool every_route) override {
    driver_->core().send_note(to, std::move(body), every_route);
    driver_->wake_soon();
  }
  void leave(std::function<void()> done) override { driver_->leave(std::move(done)); }
  void stop() override { driver_->stop(); }
  std::vector<MemberInfo> members() const override { return driver_->core().members(); }
  std::vector<HostPort> remembered() const override {
    return driver_->core().swim().remembered(kMaxRemembered);
  }
  Counters counters() const override { return driver_->counters(); }
  HostPort bound() const override { return driver_->bound(); }
  HostPort advertised() const override { return driver_->advertised(); }

  void search(std::vector<NodeId> urgent, std::vector<NodeId> routine,
              std::vector<NodeId> relays) override {
    driver_->core().search_relays(std::move(urgent), std::move(routine), std::move(relays),
                                  driver_->now());
    driver_->wake_soon();
  }
  std::optional<RelayAnswer> answer_about(const NodeId& target) const override {
    return driver_->core().relay_search().answer_about(target);
  }
  void beacon_received(const NodeId& node, WallTime kept_until) override {
    driver_->core().beacon_received(node, kept_until, driver_->now());
  }

 private:
  std::shared_ptr<Driver> driver_;
};

Status validate(const Config& config, const KeyRing& keys) {
  if (!is_id(config.self.str()) || !is_id(config.cluster.str())) {
    return invalid_argument("gossip needs a node ID and a cluster ID");
  }
  if (config.epoch == 0 || config.epoch >= uint64_t{1} << 43) {
    return invalid_argument("invalid gossip epoch " + std::to_string(config.epoch) +
                            ": expected the wall clock time in milliseconds");
  }
  if (config.advertise.ip.is_unspecified() && config.bind.ip.is_unspecified()) {
    return invalid_argument(
        "gossip listens on all addresses: specify the address to advertise to other nodes");
  }
  return keys.validate();
}

}  // namespace

Result<std::unique_ptr<Gossip>> Gossip::start(Config config, KeyRing keys, Strand& strand,
                                              Clock& clock, Rng& rng, Observer& observer) {
  return start(config, std::move(keys), strand, clock, rng, observer,
               std::bind_front(open_sockets, std::ref(strand), std::ref(clock), TcpGuest()));
}

Result<std::unique_ptr<Gossip>> Gossip::start(Config config, KeyRing keys, Strand& strand,
                                              Clock& clock, Rng& rng, Observer& observer,
                                              OpenTransport open) {
  SHOAL_TRY(validate(config, keys));
  std::unique_ptr<Transport> transport = SHOAL_TRY(open(config.bind, false));
  config.bind.port = transport->port();
  if (config.advertise.ip.is_unspecified()) config.advertise.ip = config.bind.ip;
  if (config.advertise.port == 0) config.advertise.port = config.bind.port;
  const auto driver = std::make_shared<Driver>(config, std::move(keys), std::move(transport),
                                               std::move(open), strand, clock, rng, observer);
  driver->start();
  return std::unique_ptr<Gossip>(std::make_unique<Handle>(driver));
}

}  // namespace shoal::gossip
