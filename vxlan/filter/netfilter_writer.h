// NetfilterWriter: messages of nfnetlink, written attribute by attribute into one buffer; and the
// look at attributes that came. Bytes alone: no IO.
#pragma once

#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netlink.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>
#include <utility>

#include "base/codec/bytes.h"

namespace shoal::vxlan {

inline uint16_t byte_swapped(uint16_t value) {
  return static_cast<uint16_t>((value << 8) | (value >> 8));
}

constexpr uint16_t netfilter_table_type(uint16_t type) {
  return static_cast<uint16_t>(NFNL_SUBSYS_NFTABLES << 8 | type);
}

// Every nftables message names its table in the attribute with this number.
inline constexpr uint16_t kTableAttribute = NFTA_TABLE_NAME;

class NetfilterWriter {
 public:
  // Starts a message of nfnetlink; a length is filled in when the next begins or all ends.
  void begin(uint16_t type, uint16_t flags, uint32_t sequence, const nfgenmsg& header) {
    end();
    start_ = out_.size();
    nlmsghdr message{};
    message.nlmsg_type = type;
    message.nlmsg_flags = flags;
    message.nlmsg_seq = sequence;
    put_raw(&message, sizeof message);
    put_raw(&header, sizeof header);
    open_ = true;
  }
  void begin_table(uint16_t type, int flags, uint32_t sequence, uint8_t family = NFPROTO_INET) {
    begin(netfilter_table_type(type), static_cast<uint16_t>(NLM_F_REQUEST | flags), sequence,
          {family, NFNETLINK_V0, 0});
  }
  // What is between the two is one transaction.
  void begin_batch(uint32_t sequence) {
    begin(NFNL_MSG_BATCH_BEGIN, NLM_F_REQUEST, sequence, kBatch);
  }
  void end_batch(uint32_t sequence) { begin(NFNL_MSG_BATCH_END, NLM_F_REQUEST, sequence, kBatch); }
  void put(uint16_t type, const void* data, size_t size) {
    const nlattr attribute{static_cast<uint16_t>(sizeof(nlattr) + size), type};
    put_raw(&attribute, sizeof attribute);
    put_raw(data, size);
    while (out_.size() % NLA_ALIGNTO != 0) out_.push_back(0);
  }
  void put_string(uint16_t type, std::string_view text) {
    const std::string whole(text);
    put(type, whole.c_str(), whole.size() + 1);
  }
  // Most numbers of nftables are in network order.
  void put_number(uint16_t type, uint32_t value) {
    const uint32_t swapped = __builtin_bswap32(value);
    put(type, &swapped, sizeof swapped);
  }
  void put_byte(uint16_t type, uint8_t value) { put(type, &value, sizeof value); }
  // Writes a constant of an expression or an element.
  void put_data(uint16_t type, ByteView value) {
    nest_as_listed(type, [&] { put(NFTA_DATA_VALUE, value.data(), value.size()); });
  }
  template <typename Fill>
  void nest(uint16_t type, Fill fill) {
    nest_as_listed(static_cast<uint16_t>(type | NLA_F_NESTED), fill);
  }
  // As the kernel lists rules: without the flag that says what it is.
  template <typename Fill>
  void nest_as_listed(uint16_t type, Fill fill) {
    const size_t at = out_.size();
    const nlattr attribute{0, type};
    put_raw(&attribute, sizeof attribute);
    fill();
    const auto size = static_cast<uint16_t>(out_.size() - at);
    std::memcpy(out_.data() + at, &size, sizeof size);
  }
  // Of a rule, as the kernel lists it: `fill` puts the expression's own attributes.
  template <typename Fill>
  void put_expression(std::string_view name, Fill fill) {
    nest_as_listed(NFTA_LIST_ELEM, [&] {
      put_string(NFTA_EXPR_NAME, name);
      nest_as_listed(NFTA_EXPR_DATA, fill);
    });
  }
  Bytes take() {
    end();
    return std::move(out_);
  }

 private:
  static constexpr nfgenmsg kBatch{AF_UNSPEC, NFNETLINK_V0,
                                   static_cast<uint16_t>(NFNL_SUBSYS_NFTABLES << 8)};

  void end() {
    if (!open_) return;
    const auto size = static_cast<uint32_t>(out_.size() - start_);
    std::memcpy(out_.data() + start_, &size, sizeof size);
  }
  void put_raw(const void* data, size_t size) {
    const auto* bytes = static_cast<const uint8_t*>(data);
    out_.insert(out_.end(), bytes, bytes + size);
  }

  Bytes out_;
  size_t start_ = 0;
  bool open_ = false;
};

// Calls `each` for every message of a datagram.
template <typename Each>
void for_each_message(ByteView data, Each each) {
  while (data.size() >= sizeof(nlmsghdr)) {
    nlmsghdr header{};
    std::memcpy(&header, data.data(), sizeof header);
    if (header.nlmsg_len < sizeof header || header.nlmsg_len > data.size()) return;
    each(header, data.subspan(0, header.nlmsg_len));
    data = data.subspan(std::min<size_t>(NLMSG_ALIGN(header.nlmsg_len), data.size()));
  }
}

// The attributes below `data`; ends at the first that does not fit.
template <typename Each>
void for_each_attribute(ByteView data, Each each) {
  while (data.size() >= sizeof(nlattr)) {
    nlattr attribute{};
    std::memcpy(&attribute, data.data(), sizeof attribute);
    if (attribute.nla_len < sizeof(nlattr) || attribute.nla_len > data.size()) return;
    each(attribute.nla_type & NLA_TYPE_MASK,
         data.subspan(sizeof(nlattr), attribute.nla_len - sizeof(nlattr)));
    const size_t step = (attribute.nla_len + NLA_ALIGNTO - 1) & ~size_t{NLA_ALIGNTO - 1};
    data = data.subspan(std::min(step, data.size()));
  }
}

}  // namespace shoal::vxlan
