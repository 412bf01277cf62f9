#include "vxlan/crypt/stream.h"

#include <algorithm>
#include <array>
#include <cstring>

#include "vxlan/crypt/packet.h"

namespace shoal::vxlan {
namespace {

constexpr std::array<uint8_t, 8> kStreamPrefix = {0x01, 0x00};
constexpr uint16_t kDialedPort = 1;
constexpr uint16_t kAcceptedPort = 2;
constexpr size_t kStreamFrameHeader = 4;
constexpr size_t kMaxStreamFrame = kStreamFrameHeader + UINT16_MAX;
constexpr size_t kStreamBuffer = 3 * kMaxStreamFrame;
// This is the kernel's limit for the segments of a UDP datagram. It bounds the work for one frame.
constexpr size_t kMaxRunLength = 64;
constexpr size_t kShortRun = 512;

HostPort stream_address(uint64_t number, uint16_t port) {
  std::array<uint8_t, 16> bytes{};
  std::ranges::copy(kStreamPrefix, bytes.begin());
  put_number(std::span(bytes).last<8>(), number);
  return {Ip::v6(bytes), port};
}

bool is_valid_run(size_t size, size_t each) {
  return each != 0 && each <= size && size <= std::min<size_t>(each * kMaxRunLength, UINT16_MAX);
}

}  // namespace

HostPort dialed_stream_address(const PublicKey& relay) {
  return stream_address(number_at(relay, 0, sizeof(uint64_t)), kDialedPort);
}

HostPort accepted_stream_address(uint64_t number) { return stream_address(number, kAcceptedPort); }

bool is_stream_address(const HostPort& address) {
  return address.ip.is_v6() && std::ranges::equal(address.ip.bytes().first<8>(), kStreamPrefix);
}

StreamReader::StreamReader(bool expects_preface)
    : buffer_(new uint8_t[kStreamBuffer]), preface_(expects_preface ? kStreamPreface : "") {}

std::span<uint8_t> StreamReader::room() {
  if (begin_ == end_ || kStreamBuffer - end_ < kMaxStreamFrame) {
    std::memmove(buffer_.get(), buffer_.get() + begin_, end_ - begin_);
    end_ -= begin_;
    begin_ = 0;
  }
  return {buffer_.get() + end_, kStreamBuffer - end_};
}

std::optional<DatagramRun> StreamReader::next() {
  for (; !preface_.empty() && begin_ != end_; preface_.remove_prefix(1)) {
    failed_ |= buffer_[begin_++] != static_cast<uint8_t>(preface_.front());
  }
  const ByteView rest(buffer_.get() + begin_, end_ - begin_);
  if (failed_ || rest.size() < kStreamFrameHeader) return std::nullopt;
  const size_t size = number_at(rest, 0, 2);
  const size_t each = number_at(rest, 2, 2);
  failed_ = !is_valid_run(size, each);
  if (failed_ || rest.size() < kStreamFrameHeader + size) return std::nullopt;
  begin_ += kStreamFrameHeader + size;
  return DatagramRun{rest.subspan(kStreamFrameHeader, size), each};
}

StreamQueue::StreamQueue(bool sends_preface) {
  if (sends_preface) current_.assign(kStreamPreface.begin(), kStreamPreface.end());
}

bool StreamQueue::push(const DatagramRun& run, bool urgent, Instant now) {
  Frames& queue = urgent ? urgent_ : records_;
  const size_t size = kStreamFrameHeader + run.bytes.size();
  const bool late = !urgent && !queue.frames.empty() && now - queue.frames[0].since >= kMaxDelay;
  if (!is_valid_run(run.bytes.size(), run.each) || (late && size > kShortRun) ||
      queue.bytes + size > (urgent ? kMaxUrgentBytes : kMaxRecordBytes)) {
    return false;
  }
  ByteWriter frame;
  frame.u16(static_cast<uint16_t>(run.bytes.size()));
  frame.u16(static_cast<uint16_t>(run.each));
  frame.raw(run.bytes);
  queue.frames.push_back({frame.take(), now});
  queue.bytes += size;
  return true;
}

ByteView StreamQueue::front() {
  Frames& queue = urgent_.frames.empty() ? records_ : urgent_;
  if (written_ == current_.size() && !queue.frames.empty()) {
    current_ = std::move(queue.frames.front().bytes);
    written_ = 0;
    queue.frames.pop_front();
    queue.bytes -= current_.size();
  }
  return ByteView(current_).subspan(written_);
}

}  // namespace shoal::vxlan
