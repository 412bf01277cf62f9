#include "worker/overlay/paths/probe_sockets.h"

#include <linux/filter.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <netinet/in.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <cerrno>
#include <cstring>

#include "base/runtime/strand.h"
#include "base/runtime/system_ports.h"
#include "base/types/lifetime.h"
#include "vxlan/crypt/headers.h"
#include "vxlan/filter/source_table.h"
#include "vxlan/netlink/errno_error.h"
#include "worker/overlay/paths/probe_number.h"

namespace shoal::worker {
namespace {

constexpr size_t kMaxProbeFrame = 65'535 + 14;
constexpr size_t kMaxFramesPerTurn = 512;
// `doctor` makes all peers probe at the same moment.
constexpr int kProbeBufferBytes = 1 << 20;
constexpr uint8_t kChecksumVerified = 2;  // VIRTIO_NET_HDR_F_DATA_VALID
// A peer without keys repeats its initiation at least every ten seconds.
constexpr Duration kHandshakeMemory = std::chrono::seconds(12);

sockaddr_ll link_address(int index) {
  sockaddr_ll address{};
  address.sll_family = AF_PACKET;
  address.sll_protocol = htons(ETH_P_IP);
  address.sll_ifindex = index;
  return address;
}

Result<UniqueFd> open_probe_socket_here(int link, uint64_t token) {
  // It receives nothing until it is bound, by when it has its filter.
  UniqueFd fd(socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!fd.valid()) return vxlan::errno_error(errno, "open a packet socket");
  sock_filter code[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, kProbeTokenOffset),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, static_cast<uint32_t>(token >> 32), 0, 3),
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, kProbeTokenOffset + 4),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, static_cast<uint32_t>(token), 0, 1),
      BPF_STMT(BPF_RET | BPF_K, UINT32_MAX),
      BPF_STMT(BPF_RET | BPF_K, 0)};
  const sock_fprog program{std::size(code), code};
  const int on = 1;
  const sockaddr_ll address = link_address(link);
  // The default size only costs some retries.
  (void)setsockopt(fd.get(), SOL_SOCKET, SO_RCVBUFFORCE, &kProbeBufferBytes, sizeof(int));
  if (setsockopt(fd.get(), SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program) != 0 ||
      setsockopt(fd.get(), SOL_PACKET, PACKET_VNET_HDR, &on, sizeof on) != 0 ||
      bind(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) {
    return vxlan::errno_error(errno, "configure a packet socket");
  }
  return fd;
}

bool leaves_by_standby(ByteView frame, const ProbeSockets::Links& links) {
  if (links.standby == 0) return false;
  const std::optional<ProbeFrame> probe = decode_probe(frame, true);
  return probe && transport_of_probe(probe->number) == links.standby_transport;
}

class ProbeListener {
 public:
  ProbeListener(Strand& strand, int fd, std::function<void()> readable)
      : descriptor_(strand.context(), fd), readable_(std::move(readable)) {
    wait();
  }
  ~ProbeListener() { descriptor_.release(); }  // ProbeSockets owns it.
  ProbeListener(const ProbeListener&) = delete;
  ProbeListener& operator=(const ProbeListener&) = delete;

 private:
  void wait() {
    descriptor_.async_wait(
        boost::asio::posix::stream_descriptor::wait_read,
        [this, watch = lifetime_.watch()](const boost::system::error_code& error) {
          if (error || watch.ended()) return;
          readable_();
          wait();
        });
  }

  boost::asio::posix::stream_descriptor descriptor_;
  std::function<void()> readable_;
  Lifetime lifetime_;
};

}  // namespace

Result<std::shared_ptr<ProbeSockets>> ProbeSockets::create() {
  UniqueFd epoll(epoll_create1(EPOLL_CLOEXEC));
  if (!epoll.valid()) return vxlan::errno_error(errno, "create an epoll instance");
  return std::shared_ptr<ProbeSockets>(new ProbeSockets(std::move(epoll), SystemRng().next() | 1));
}

Status ProbeSockets::open(const NetworkId& network, const vxlan::NamespaceFd& space,
                          const Links& links) {
  {
    const std::lock_guard lock(mutex_);
    const auto found = sockets_.find(network);
    if (found != sockets_.end() && found->second.links == links) return ok_status();
  }
  close(network);
  UniqueFd fd;
  SHOAL_TRY(vxlan::run_in_namespace(space, [&]() -> Status {
    fd = SHOAL_TRY(open_probe_socket_here(links.receive, token_));
    return ok_status();
  }));
  const std::lock_guard lock(mutex_);
  epoll_event event{EPOLLIN, {.fd = fd.get()}};
  if (epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, fd.get(), &event) != 0) {
    return vxlan::errno_error(errno, "watch a packet socket");
  }
  buffer_.resize(sizeof(vxlan::VnetHeader) + kMaxProbeFrame);
  networks_[fd.get()] = network;
  sockets_[network] = {std::move(fd), links};
  return ok_status();
}

void ProbeSockets::close(const NetworkId& network) {
  UniqueFd closed;  // It outlives the lock.
  const std::lock_guard lock(mutex_);
  const auto found = sockets_.find(network);
  if (found == sockets_.end()) return;
  closed = std::move(found->second.fd);
  epoll_ctl(epoll_.get(), EPOLL_CTL_DEL, closed.get(), nullptr);
  networks_.erase(closed.get());
  sockets_.erase(found);
}

std::shared_ptr<void> ProbeSockets::listen(Strand& strand, std::function<void()> readable) {
  return std::make_shared<ProbeListener>(strand, epoll_.get(), std::move(readable));
}

void ProbeSockets::send(const NetworkId& network, ByteView frame, bool tcp) {
  vxlan::VnetHeader header;
  if (tcp) {
    header.flags = vxlan::VnetHeader::kNeedsChecksum;
    header.checksum_start = kProbeTransportOffset;
    header.checksum_offset = kProbeChecksumOffset;
  }
  const std::lock_guard lock(mutex_);
  const auto found = sockets_.find(network);
  if (found == sockets_.end()) return;
  const Links& links = found->second.links;
  const bool by_standby = leaves_by_standby(frame, links);
  sockaddr_ll address = link_address(by_standby ? links.standby : links.send);
  // The kernel only reads the frame.
  iovec parts[] = {{&header, sizeof header}, {const_cast<uint8_t*>(frame.data()), frame.size()}};
  msghdr message{};
  message.msg_name = &address;
  message.msg_namelen = sizeof address;
  message.msg_iov = parts;
  message.msg_iovlen = std::size(parts);
  (void)sendmsg(found->second.fd.get(), &message, 0);
  if (!by_standby) traffic_.count_probe(network);
}

std::vector<std::pair<NetworkId, ProbeFrame>> ProbeSockets::receive() {
  constexpr size_t kHeaderSize = sizeof(vxlan::VnetHeader);
  std::vector<std::pair<NetworkId, ProbeFrame>> frames;
  std::array<epoll_event, 64> events;
  const std::lock_guard lock(mutex_);
  const int ready = epoll_wait(epoll_.get(), events.data(), events.size(), 0);
  size_t reads = 0;
  for (int i = 0; i < ready; ++i) {
    const int fd = events[static_cast<size_t>(i)].data.fd;
    while (reads++ < kMaxFramesPerTurn) {
      const ssize_t size = recv(fd, buffer_.data(), buffer_.size(), 0);
      if (size < static_cast<ssize_t>(kHeaderSize)) break;
      const bool trusted =
          (buffer_[0] & (vxlan::VnetHeader::kNeedsChecksum | kChecksumVerified)) != 0;
      const ByteView bytes = ByteView(buffer_).first(static_cast<size_t>(size));
      if (const auto frame = decode_probe(bytes.subspan(kHeaderSize), trusted)) {
        frames.emplace_back(networks_.at(fd), *frame);
      }
    }
  }
  return frames;
}

void ProbeSockets::watch_traffic(const TrafficMeter::Overlays& overlays) {
  const std::lock_guard lock(mutex_);
  traffic_.watch(overlays);
}

void ProbeSockets::sample_traffic(
    const std::function<Result<uint64_t>(const NetworkId&, PathTransport)>& read) {
  std::unique_lock lock(mutex_);
  for (const auto& [network, transport] : traffic_.take_due(SystemClock().now())) {
    // The request may wait for the kernel's rtnl lock, and the strand must not wait with it.
    lock.unlock();
    const Result<uint64_t> packets = read(network, transport);
    lock.lock();
    if (packets) traffic_.record(network, *packets, SystemClock().now());
  }
}

std::set<NetworkId> ProbeSockets::busy_overlays() const {
  const std::lock_guard lock(mutex_);
  return traffic_.busy(SystemClock().now());
}

void ProbeSockets::note_keys(const PeerKey& peer, bool has_keys) {
  const std::lock_guard lock(mutex_);
  if (has_keys) {
    keys_[peer] = {true, std::nullopt};
  } else if (const auto found = keys_.find(peer); found != keys_.end()) {
    found->second.in_use = false;
    if (!found->second.heard) keys_.erase(found);
  }
}

void ProbeSockets::note_handshake_message(const PeerKey& peer) {
  const std::lock_guard lock(mutex_);
  keys_[peer].heard = SystemClock().now();
}

void ProbeSockets::forget_handshakes() {
  const std::lock_guard lock(mutex_);
  keys_.clear();
}

uint32_t ProbeSockets::dropped_from(const Ip& source) {
  const std::lock_guard lock(mutex_);
  if (!netfilter_) {
    const Result<vxlan::NamespaceFd> host = vxlan::NamespaceFd::open_own();
    if (!host) return 0;
    Result<vxlan::NetfilterSocket> opened = vxlan::NetfilterSocket::open(*host);
    if (!opened) return 0;
    netfilter_.emplace(std::move(*opened));
  }
  const auto senders = netfilter_->list(vxlan::kSourceTable.name, vxlan::kDropSpoofed.senders);
  const auto is_source = [&](const vxlan::MapElement& element) {
    const auto sender = vxlan::parse_dropped_sender(element);
    return sender && sender->source == source;
  };
  if (!senders || std::ranges::none_of(*senders, is_source)) return 0;
  const auto count = netfilter_->count(vxlan::kSourceTable.name, vxlan::kDropSpoofed.counter);
  return count ? static_cast<uint32_t>(*count) : 0;
}

Handshake ProbeSockets::handshake(const ProbeTarget& target) const {
  const std::lock_guard lock(mutex_);
  const auto found = keys_.find(target.key);
  if (found == keys_.end()) return {false, false};
  const std::optional<Instant>& heard = found->second.heard;
  return {found->second.in_use, heard && SystemClock().now() - *heard < kHandshakeMemory};
}

}  // namespace shoal::worker
