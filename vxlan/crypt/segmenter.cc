#include "vxlan/crypt/segmenter.h"

#include <algorithm>

namespace shoal::vxlan {

FrameVerdict Segmenter::begin(VnetHeader& header, std::span<uint8_t> frame, Vni vni,
                              size_t max_size) {
  more_ = false;
  offset_ = index_ = segment_ = covered_size_ = 0;
  if (frame.size() < 14) return FrameVerdict::kMalformed;
  const bool open = (header.flags & VnetHeader::kNeedsChecksum) != 0;
  const auto layout = open ? find_headers(frame) : std::nullopt;
  // Only what the receiver finds by itself may be left to it.
  const bool found = layout && fills_frame(*layout, frame) &&
                     header.checksum_start == layout->transport &&
                     header.checksum_offset == layout->checksum();
  if (header.gso_type != 0) {
    if (!found) return FrameVerdict::kMalformed;
    layout_ = *layout;
    const FrameVerdict verdict = begin_super_frame(header, frame, max_size);
    if (verdict != FrameVerdict::kTaken) return verdict;
    set_trailer(layout_.size, vni);
  } else {
    if (frame.size() + kTrailer > max_size) return FrameVerdict::kTooLarge;
    if (open && !found) {
      if (!complete_checksum(frame, header.checksum_start, header.checksum_offset)) {
        return FrameVerdict::kMalformed;
      }
      header.flags = 0;
    }
    const size_t headers = found ? layout->size : 0;
    payload_ = frame.subspan(headers);
    std::copy_n(frame.begin(), headers, tail_.begin());
    set_trailer(headers, vni);
  }
  more_ = true;
  return FrameVerdict::kTaken;
}

FrameVerdict Segmenter::begin_super_frame(const VnetHeader& header, std::span<uint8_t> frame,
                                          size_t max_size) {
  const uint8_t type = header.gso_type & static_cast<uint8_t>(~VnetHeader::kGsoEcn);
  const uint8_t tcp = layout_.v4 ? VnetHeader::kGsoTcpV4 : VnetHeader::kGsoTcpV6;
  if (type != (layout_.tcp ? tcp : VnetHeader::kGsoUdp) || header.gso_size == 0) {
    return FrameVerdict::kMalformed;
  }
  payload_ = frame.subspan(layout_.size);
  segment_ = header.gso_size;
  const size_t largest = std::min<size_t>(segment_, payload_.size());
  if (largest + layout_.size + kTrailer > max_size) return FrameVerdict::kTooLarge;
  std::copy_n(frame.begin(), layout_.size, headers_.begin());
  return FrameVerdict::kTaken;
}

void Segmenter::set_trailer(size_t headers, Vni vni) {
  uint8_t* const trailer = &tail_[headers];
  trailer[0] = static_cast<uint8_t>(vni.value >> 16);
  trailer[1] = static_cast<uint8_t>(vni.value >> 8);
  trailer[2] = static_cast<uint8_t>(vni.value);
  trailer[3] = static_cast<uint8_t>(headers / 2);
  tail_size_ = headers + kTrailer;
}

bool Segmenter::next(Plaintext& plaintext) {
  if (!more_) return false;
  std::copy_n(covered_.begin(), covered_size_, payload_.subspan(offset_).begin());
  size_t size = payload_.size();
  if (segment_ != 0) {
    size = std::min(segment_, payload_.size() - offset_);
    std::copy_n(headers_.begin(), layout_.size, tail_.begin());
    const bool last = offset_ + size == payload_.size();
    set_part(layout_, tail_.data(), {index_, offset_, size, last});
  }
  plaintext = {payload_.subspan(offset_, size), {tail_.data(), tail_size_}};
  offset_ += size;
  // In one piece it is sealed from where it lies.
  const std::span<uint8_t> rest = payload_.subspan(offset_);
  covered_size_ = rest.size() >= tail_size_ ? tail_size_ : 0;
  if (covered_size_ != 0) {
    std::copy_n(rest.begin(), tail_size_, covered_.begin());
    std::copy_n(tail_.begin(), tail_size_, rest.begin());
    plaintext.tail = rest.first(tail_size_);
  }
  ++index_;
  more_ = offset_ < payload_.size();
  return true;
}

}  // namespace shoal::vxlan
