#include "vxlan/crypt/lane.h"

#include <linux/if_tun.h>
#include <net/if.h>
#include <pthread.h>
#include <sched.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <string>

#include "base/codec/probe_marker.h"
#include "base/types/check.h"

namespace shoal::vxlan {
namespace {

constexpr size_t kFrameRoom = 65'536 + 64;  // the largest super-frame, its Ethernet header and tags
// After so much the peer may begin to open while we go on sealing.
constexpr size_t kEnoughToSend = 32 << 10;
// Frames, or batches of datagrams, before another descriptor has its turn.
constexpr int kTurn = 64;
// The socket's turn ends after so many bytes too: what was delivered is acknowledged by way of a
// device, and after kTurn super-frames their sender would long have been waiting for that.
constexpr size_t kEnoughReceived = 128 << 10;
constexpr int kEvents = 16;
// A thread that sleeps is back after 4 to 25 us. So where the next packet came within this time the
// last time, a lane looks for it so long before it sleeps.
constexpr std::chrono::microseconds kLinger{100};
// Meanwhile it looks only where the next packet should come from, and so often everywhere.
constexpr std::chrono::microseconds kLookAround{25};
// Less often while an endpoint is about to answer: to look would keep that from this core.
constexpr std::chrono::microseconds kLookAroundAtLast{100};
// A packet up to this size is put together and written: a gathering write costs more than the copy.
constexpr size_t kSmallPacket = 2048;

ssize_t write_packet(int queue, const Coalescer::Packet& packet) {
  if (const size_t size = packet.head_size + packet.payload.size(); size <= kSmallPacket) {
    uint8_t whole[kSmallPacket];
    std::ranges::copy(packet.payload, std::copy_n(packet.head.data(), packet.head_size, whole));
    return write(queue, whole, size);
  }
  // The kernel only reads them.
  const iovec parts[] = {{const_cast<uint8_t*>(packet.head.data()), packet.head_size},
                         {const_cast<uint8_t*>(packet.payload.data()), packet.payload.size()}};
  return writev(queue, parts, 2);
}

}  // namespace

Lane::Session::Session(const TunnelSession& told, uint8_t lane,
                       std::shared_ptr<SharedSession> common)
    : peer(told.peer),
      opening(make_aead(told.cipher, told.receive_key, EvpAead::Use::kOpen)),
      sealing(make_aead(told.cipher, told.send_key, EvpAead::Use::kSeal)),
      sealer(*sealing, lane, told.send_id),
      shared(std::move(common)),
      count(shared->counts[lane]) {}

Lane::Lane(uint8_t number, UniqueFd socket, SidePaths& side, LaneEvents events)
    : number_(number),
      socket_(std::move(socket)),
      side_(side),
      events_(std::move(events)),
      poll_(epoll_create1(EPOLL_CLOEXEC)),
      wake_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)),
      frame_(new uint8_t[kFrameRoom]),
      outgoing_(socket_.get(), &side),
      coalescer_(false) {
  watch(wake_.get(), &wake_);
  watch(socket_.get(), this);
  if (number == 0) watch(side.streams.descriptor(), &side.streams);
  if (number == 0) watch(side.sockets.descriptor(), &side.sockets);
  thread_ = std::thread([this] { work(); });
}

Lane::~Lane() {
  run([this] { stopping_ = true; });
  thread_.join();
}

void Lane::watch(int fd, void* what) {
  epoll_event event{EPOLLIN, {.ptr = what}};
  SHOAL_CHECK(epoll_ctl(poll_.get(), EPOLL_CTL_ADD, fd, &event) == 0, "a descriptor can be polled");
}

void Lane::run(const std::function<void()>& change) {
  std::unique_lock lock(guard_);
  changed_.wait(lock, [this] { return change_ == nullptr; });
  change_ = &change;
  wake();
  changed_.wait(lock, [&] { return change_ != &change; });
}

void Lane::post(std::function<void(Lane&)> change) {
  const std::lock_guard lock(posted_guard_);
  posted_.push_back(std::move(change));
  has_posted_ = true;
}

void Lane::wake() {
  const uint64_t one = 1;
  (void)!write(wake_.get(), &one, sizeof one);
}

void Lane::run_posted() {
  if (!has_posted_) return;
  std::vector<std::function<void(Lane&)>> changes;
  {
    const std::lock_guard lock(posted_guard_);
    changes.swap(posted_);
    has_posted_ = false;
  }
  outgoing_.send();  // It refers to the addresses of sessions that a change may remove.
  for (const auto& change : changes) change(*this);
}

void Lane::run_changes() {
  uint64_t count = 0;
  (void)!read(wake_.get(), &count, sizeof count);
  const std::lock_guard lock(guard_);
  run_posted();
  if (change_ != nullptr) (*change_)();
  change_ = nullptr;
  changed_.notify_all();
}

void Lane::work() {
  pthread_setname_np(pthread_self(), ("shoal-lane" + std::to_string(number_)).c_str());
  while (!stopping_) {
    epoll_event events[kEvents];
    const int count = wait(events);
    bool change = false;
    for (int i = 0; i < count; ++i) {
      void* const what = events[i].data.ptr;
      if (what == &wake_) {
        change = true;
      } else if (what == &side_.streams || what == &side_.sockets) {
        receive_side(what);
      } else {
        serve(what);
      }
    }
    // Last: it may remove what an event is about.
    if (change) run_changes();
  }
}

int Lane::wait(epoll_event* events) {
  using Clock = std::chrono::steady_clock;
  Clock::time_point idle_since = Clock::now();
  Clock::time_point looked = idle_since;
  for (;;) {
    const Next& next = after_[served_ == this];
    const Clock::time_point now = Clock::now();
    // Who sends super-frames does not wait for an answer to each, and has use for this core.
    if (carries_stream()) break;
    if (!next.soon || next.source == nullptr || now - idle_since > kLinger) break;
    if (now - looked > (served_ == this ? kLookAroundAtLast : kLookAround)) {
      const int count = epoll_wait(poll_.get(), events, kEvents, 0);
      if (count != 0) return count;
      looked = now;
    }
    sched_yield();  // who makes the next packet may need this core
    if (serve(next.source)) idle_since = Clock::now();
  }
  const int count = epoll_wait(poll_.get(), events, kEvents, -1);
  after_[served_ == this].soon = Clock::now() - idle_since < kLinger;
  return count;
}

bool Lane::carries_stream() const { return std::max(transmitted_, received_) >= kEnoughToSend; }

bool Lane::serve(void* source) {
  const bool came = source == this ? receive() : transmit(*static_cast<Network*>(source));
  if (came) {
    after_[served_ == this].source = source;
    served_ = source;
  }
  return came;
}

bool Lane::transmit(Network& network) {
  // Where frames come one by one, asking for a second would only keep the first.
  const int most = network.in_a_row || served_ == &network || carries_stream() ? kTurn : 1;
  int frames = 0;
  transmitted_ = copies_ = 0;
  // A group frame costs a record for each peer, so a flood would otherwise have far longer turns.
  for (; frames < most && copies_ < kTurn; ++frames) {
    const ssize_t size = read(network.queue.get(), frame_.get(), kFrameRoom);
    if (size < 0) {
      // The device was deleted by someone else: it would be reported for ever.
      if (errno != EAGAIN && errno != EINTR) {
        epoll_ctl(poll_.get(), EPOLL_CTL_DEL, network.queue.get(), nullptr);
      }
      break;
    }
    run_posted();
    transmitted_ += static_cast<size_t>(size);
    VnetHeader vnet;
    if (static_cast<size_t>(size) < sizeof vnet + kEthernetHeader) continue;
    std::memcpy(&vnet, frame_.get(), sizeof vnet);
    forward(network, vnet, {&frame_[sizeof vnet], static_cast<size_t>(size) - sizeof vnet});
    if (outgoing_.size() >= kEnoughToSend) outgoing_.send();
  }
  outgoing_.send();
  network.in_a_row = frames > 1;
  return frames != 0;
}

void Lane::forward(const Network& network, VnetHeader vnet, std::span<uint8_t> frame) {
  const TunnelForwarding& forwarding = network.forwarding;
  std::array<uint8_t, 6> mac;
  std::copy_n(frame.begin(), mac.size(), mac.begin());
  if ((mac[0] & 1) != 0) return replicate(network, Mac(mac), vnet, frame);
  const auto host = forwarding.hosts.find(Mac(mac));
  if (host == forwarding.hosts.end()) {
    ++counters_.unreachable;
  } else {
    seal(network, host->second, vnet, frame);
  }
}

void Lane::replicate(const Network& network, const Mac& group, VnetHeader vnet,
                     std::span<uint8_t> frame) {
  const TunnelForwarding& forwarding = network.forwarding;
  const auto listed = forwarding.groups.find(group);
  const std::set<PeerNumber>& peers = listed != forwarding.groups.end() ? listed->second
                                      : forwarding.unlisted             ? *forwarding.unlisted
                                                                        : forwarding.peers;
  const uint64_t before = counters_.sent;
  for (const PeerNumber peer : peers) seal(network, peer, vnet, frame);
  copies_ += std::max<size_t>(counters_.sent - before, peers.size());
}

void Lane::seal(const Network& network, PeerNumber peer, VnetHeader& vnet,
                std::span<uint8_t> frame) {
  const auto found = sealing_.find(peer);
  if (found == sealing_.end() || !found->second->sealer.usable()) {
    hold(network, peer, vnet, frame);
    return;
  }
  Session& session = *found->second;
  if (session.shared->moves.load(std::memory_order_relaxed) != session.moves) follow(session);
  switch (segmenter_.begin(vnet, frame, network.vni, network.max_plaintext)) {
    case FrameVerdict::kTaken:
      break;
    case FrameVerdict::kMalformed:
      ++counters_.malformed;
      return;
    case FrameVerdict::kTooLarge:
      ++counters_.too_large;
      return;
  }
  uint64_t records = 0;
  uint64_t bytes = 0;
  for (Segmenter::Plaintext plaintext; segmenter_.next(plaintext); ++records) {
    const size_t size = plaintext.size() + kSealing;
    session.sealer.seal(plaintext, outgoing_.add(session.address, size));
    bytes += size;
  }
  counters_.sent += records;
  SharedSession::Count::add(session.count.sent, records);
  SharedSession::Count::add(session.count.bytes_sent, bytes);
}

void Lane::hold(const Network& network, PeerNumber peer, const VnetHeader& vnet, ByteView frame) {
  const auto now = std::chrono::steady_clock::now();
  const bool group = (frame[0] & 1) != 0;
  std::deque<Held>& queue = group ? held_copies_ : held_;
  for (; !queue.empty() && now - queue.front().since > kHoldFor; queue.pop_front()) {
    ++counters_.unreachable;
  }
  const auto waiting = std::ranges::count(queue, peer, &Held::peer);
  if (waiting == kMostHeldOfPeer || queue.size() == (group ? kMaxHeldCopies : kMostHeld)) {
    ++counters_.unreachable;
  } else {
    ++counters_.held;
    queue.push_back({peer, network.vni, vnet, Bytes(frame.begin(), frame.end()), now});
  }
  if (waiting == 0 && events_.on_wanted) events_.on_wanted(peer, group);
}

void Lane::release(PeerNumber peer, std::deque<Held>& queue) {
  const auto now = std::chrono::steady_clock::now();
  for (Held& held : std::exchange(queue, {})) {
    if (held.peer != peer) {
      queue.push_back(std::move(held));
      continue;
    }
    const auto network = networks_.find(held.vni.value);
    if (network == networks_.end() || now - held.since > kHoldFor) {
      ++counters_.unreachable;
    } else {
      seal(*network->second, peer, held.vnet, held.frame);
    }
  }
  outgoing_.send();
}

bool Lane::receive() {
  // What comes to a socket that was just seen empty is delivered before a second is asked for. Only
  // then: taken one by one from a queue, packets would never be joined, and each be acknowledged.
  const bool several = received_ != 0 || carries_stream();
  const int batches = several ? kTurn : 1;
  size_t most = several && received_ < kEnoughToSend ? ReceiveBatch::kDatagrams : 1;
  received_ = 0;
  for (int i = 0; i < batches; ++i) {
    const auto datagrams = incoming_.receive(socket_.get(), most);
    run_posted();
    for (const ReceiveBatch::Datagram& datagram : datagrams) {
      open(datagram);
      received_ += datagram.bytes.size();
    }
    deliver();
    if (datagrams.size() < most || received_ >= kEnoughReceived) break;
    // Super-frames one at a time: each is opened and delivered while it is in the cache.
    most = datagrams.back().bytes.size() >= kEnoughToSend ? 1 : ReceiveBatch::kDatagrams;
  }
  return received_ != 0;
}

void Lane::receive_side(const void* source) {
  const auto take = [this](const ReceiveBatch::Datagram& datagram) {
    run_posted();
    open(datagram);
  };
  source == &side_.streams ? side_.streams.receive(take) : side_.sockets.receive(incoming_, take);
  deliver();
}

void Lane::open(const ReceiveBatch::Datagram& datagram) {
  Session* session = nullptr;
  uint32_t id = kMaxSession + 1;  // of `session`: none yet
  for (ByteView rest = datagram.bytes; !rest.empty();) {
    const ByteView record = rest.first(std::min(datagram.record, rest.size()));
    const auto header = parse_record(record);
    const bool may_relay = header && header->session != id;
    const size_t relayed = may_relay ? relay_.forward(datagram, rest, header->session) : 0;
    rest = rest.subspan(std::max(relayed, record.size()));
    if (relayed != 0) continue;
    if (!header || record.size() > Coalescer::kMaxPlaintext) {
      if (is_port_probe(record)) continue;
      const bool message = !header && (record[0] & 0x80) == 0;
      if (message && events_.on_message) {
        events_.on_message(datagram.from.host_port(), record, datagram.side);
      }
      if (!message || !events_.on_message) ++counters_.unknown;
      continue;
    }
    if (header->session != id) {
      const auto found = sessions_.find(id = header->session);
      session = found == sessions_.end() ? nullptr : found->second.get();
    }
    if (session == nullptr || header->lane >= session->shared->lanes) {
      ++counters_.unknown;
      continue;
    }
    open_record_of(*session, *header, record);
  }
}

void Lane::open_record_of(Session& session, const RecordHeader& header, ByteView record) {
  if (!coalescer_.ready()) deliver();
  SharedSession& shared = *session.shared;
  RecordVerdict verdict;
  {
    // Held while it is opened: the same record may lie in another lane's hands.
    SharedSession::Window& window = shared.windows[header.lane];
    const std::lock_guard lock(window.guard);
    verdict = open_record(*session.opening, window.seen, header, record, coalescer_.place());
  }
  switch (verdict) {
    case RecordVerdict::kOpened:
      break;
    case RecordVerdict::kReplayed:
      ++counters_.replayed;
      return;
    case RecordVerdict::kForged:
      ++counters_.forged;
      return;
  }
  ++counters_.received;
  SharedSession::Count::add(session.count.received, 1);
  SharedSession::Count::add(session.count.bytes_received, record.size());
  if (!coalescer_.add(record.size() - kSealing, session.peer)) ++counters_.malformed;
}

void Lane::follow(Session& session) {
  outgoing_.send();  // it refers to the address
  const std::lock_guard lock(session.shared->guard);
  session.moves = session.shared->moves;
  session.address = session.shared->address;
}

void Lane::deliver() {
  for (const Coalescer::Packet& packet : coalescer_.flush()) {
    const auto found = networks_.find(packet.vni.value);
    const Network* const network = found == networks_.end() ? nullptr : found->second.get();
    if (network == nullptr || !network->forwarding.peers.contains(packet.source)) {
      ++counters_.foreign;
      continue;
    }
    if (write_packet(network->queue.get(), packet) < 0) ++counters_.not_taken;
  }
}

void Lane::add_session(const TunnelSession& session, std::shared_ptr<SharedSession> shared) {
  sessions_[session.receive_id] = std::make_unique<Session>(session, number_, std::move(shared));
}

void Lane::seal_with(uint32_t receive_id) {
  const auto found = sessions_.find(receive_id);
  if (found == sessions_.end()) return;
  const PeerNumber peer = found->second->peer;
  sealing_[peer] = found->second.get();
  if (!held_.empty()) release(peer, held_);
  if (!held_copies_.empty()) release(peer, held_copies_);
}

void Lane::remove_session(uint32_t receive_id) {
  const auto found = sessions_.find(receive_id);
  if (found == sessions_.end()) return;
  const auto sealing = sealing_.find(found->second->peer);
  if (sealing != sealing_.end() && sealing->second == found->second.get()) sealing_.erase(sealing);
  sessions_.erase(found);
}

void Lane::add_network(Vni vni, UniqueFd queue, bool udp) {
  coalescer_.set_udp(udp);
  auto network = std::make_unique<Network>();
  *network = {vni, std::move(queue), 0, false, {}};
  watch(network->queue.get(), network.get());
  networks_[vni.value] = std::move(network);
}

bool Lane::has_device(Vni vni) const {
  const auto found = networks_.find(vni.value);
  ifreq device{};
  return found != networks_.end() && ioctl(found->second->queue.get(), TUNGETIFF, &device) == 0;
}

void Lane::set_mtu(Vni vni, size_t mtu) {
  networks_.at(vni.value)->max_plaintext = mtu + kEthernetHeader + kTrailer;
}

void Lane::remove_network(Vni vni) {
  const auto found = networks_.find(vni.value);
  if (found == networks_.end()) return;
  ioctl(found->second->queue.get(), TUNSETPERSIST, 0);
  after_ = {};
  served_ = nullptr;
  networks_.erase(found);
}

void Lane::set_forwarding(Vni vni, const TunnelForwarding& forwarding) {
  const auto found = networks_.find(vni.value);
  if (found != networks_.end()) found->second->forwarding = forwarding;
}

void Lane::change_hosts(Vni vni, const HostChanges& changes) {
  const auto found = networks_.find(vni.value);
  if (found == networks_.end()) return;
  auto& hosts = found->second->forwarding.hosts;
  for (const auto& [mac, peer] : changes) {
    hosts.erase(mac);
    if (peer) hosts.emplace(mac, *peer);
  }
}

void Lane::change_peers(Vni vni, const PeerChanges<PeerNumber>& changes) {
  const auto found = networks_.find(vni.value);
  if (found != networks_.end()) changes.apply_to(found->second->forwarding);
}

TunnelCounters Lane::counters() const {
  TunnelCounters all = counters_;
  all.not_taken += outgoing_.refused();
  return all;
}

}  // namespace shoal::vxlan
