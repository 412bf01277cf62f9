#include "base/runtime/vpn_stream.h"

#include <endian.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

#include "base/types/format.h"

namespace shoal {
namespace {

constexpr size_t kVpnFrameHeader = 5;
// This is room for the largest packet with its headers.
constexpr size_t kMaxVpnPacket = 65U << 10;
constexpr size_t kVpnBatch = 256U << 10;
constexpr int kVpnPingsPerSilence = 4;

}  // namespace

Result<UniqueFd> open_vpn_device(const std::string& name) {
  ifreq request{};
  name.copy(request.ifr_name, sizeof request.ifr_name - 1);
  request.ifr_flags = static_cast<int16_t>(IFF_TUN | IFF_NO_PI | IFF_VNET_HDR | IFF_TUN_EXCL);
  UniqueFd device(open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC));
  if (device.valid() && ioctl(device.get(), TUNSETIFF, &request) == 0 &&
      ioctl(device.get(), TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4 | TUN_F_TSO6 | TUN_F_TSO_ECN) ==
          0) {
    return device;
  }
  if (errno == EBUSY) return already_exists(format("interface {} already exists", name));
  return unimplemented(
      format("cannot create a TUN device with /dev/net/tun: {}", std::strerror(errno)));
}

uint8_t* VpnStream::Queue::reserve(size_t count) {
  if (begin > 0 && (begin == end || bytes.size() - end < count)) {
    std::memmove(bytes.data(), bytes.data() + begin, size());
    end -= std::exchange(begin, 0);
  }
  if (bytes.size() - end < count) bytes.resize(end + count);
  return bytes.data() + end;
}

VpnStream::VpnStream(UniqueFd socket, End end, Duration silence)
    : socket_(std::move(socket)), end_(end), silence_(silence) {}

void VpnStream::send(VpnFrame kind, ByteView payload) {
  std::ranges::copy(payload, out_.reserve(kVpnFrameHeader + payload.size()) + kVpnFrameHeader);
  commit(kind, payload.size());
  flush();
}

// The payload is already in its place.
void VpnStream::commit(VpnFrame kind, size_t size) {
  uint8_t* const header = out_.bytes.data() + out_.end;
  header[0] = static_cast<uint8_t>(kind);
  const uint32_t big_endian = htobe32(static_cast<uint32_t>(size));
  std::memcpy(header + 1, &big_endian, sizeof big_endian);
  out_.end += kVpnFrameHeader + size;
  next_ping_ = Clock::now() + silence_ / kVpnPingsPerSilence;
}

// After a failure, the peer's last frame may still be unread. receive() reports the loss.
void VpnStream::flush() {
  if (out_.size() == 0) return;
  const ssize_t sent = ::send(socket_.get(), out_.bytes.data() + out_.begin, out_.size(),
                              MSG_DONTWAIT | MSG_NOSIGNAL);
  if (sent >= 0) {
    out_.begin += static_cast<size_t>(sent);
  } else if (errno == EPIPE || errno == ECONNRESET) {
    out_.begin = out_.end;
  }
}

Status VpnStream::read_device() {
  while (device_ >= 0 && out_.size() < kVpnBatch) {
    uint8_t* const packet = out_.reserve(kVpnFrameHeader + kMaxVpnPacket) + kVpnFrameHeader;
    const ssize_t size = read(device_, packet, kMaxVpnPacket);
    if (size < 0 && errno == EBADFD) return conflict("the interface of the VPN was deleted");
    if (size <= 0) break;
    commit(VpnFrame::kPacket, static_cast<size_t>(size));
  }
  return ok_status();
}

Status VpnStream::receive() {
  const ssize_t size = recv(socket_.get(), in_.reserve(kVpnBatch), kVpnBatch, MSG_DONTWAIT);
  if (size > 0) {
    in_.end += static_cast<size_t>(size);
    heard_ = Clock::now();
  } else if (size == 0 || (errno != EAGAIN && errno != EINTR)) {
    return unavailable("the connection was closed");
  }
  if (Clock::now() - heard_ > silence_) return unavailable("the other end does not answer");
  if (out_.size() > 2 * kMaxVpnFrame) return unavailable("the other end does not read");
  return ok_status();
}

Result<std::optional<VpnStream::Frame>> VpnStream::deliver() {
  while (in_.size() >= kVpnFrameHeader) {
    ByteReader reader(ByteView(in_.bytes).subspan(in_.begin, in_.size()));
    const auto kind = static_cast<VpnFrame>(reader.u8());
    const uint32_t size = reader.u32();
    if (size > kMaxVpnFrame) return data_loss("the other end sent a frame that is too large");
    if (reader.remaining() < size) break;
    const ByteView payload = reader.raw(size);
    in_.begin += kVpnFrameHeader + size;
    if (kind == VpnFrame::kPing) continue;
    if (kind != VpnFrame::kPacket) {
      return std::optional(Frame{kind, Bytes(payload.begin(), payload.end())});
    }
    if (device_ < 0 || (end_ == End::kClient && !is_for_vpn_client(payload))) continue;
    // A packet that the kernel refuses is lost, as on any link.
    const bool is_written = write(device_, payload.data(), payload.size()) > 0;
    if (is_written && end_ == End::kClient) next_ping_ = heard_;
  }
  return std::optional<Frame>();
}

Result<std::optional<VpnStream::Frame>> VpnStream::run(Duration wait) {
  const Clock::time_point until = Clock::now() + wait;
  while (true) {
    std::optional<Frame> frame = SHOAL_TRY(deliver());
    if (frame) return frame;
    SHOAL_TRY(read_device());
    if (out_.size() == 0 && Clock::now() >= next_ping_) send(VpnFrame::kPing, {});
    flush();
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(until - Clock::now()).count();
    if (left <= 0) return frame;
    std::array<pollfd, 2> ready{
        pollfd{socket_.get(), static_cast<int16_t>(POLLIN | (out_.size() > 0 ? POLLOUT : 0)), 0},
        pollfd{out_.size() < kVpnBatch ? device_ : -1, POLLIN, 0}};
    const int count = poll(ready.data(), ready.size(), static_cast<int>(left));
    if (count < 0) return frame;
    SHOAL_TRY(receive());
  }
}

}  // namespace shoal
