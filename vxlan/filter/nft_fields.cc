#include "vxlan/filter/nft_fields.h"

#include <algorithm>
#include <bit>

#include "base/types/check.h"
#include "vxlan/filter/netfilter_writer.h"
#include "vxlan/filter/nft_table.h"

namespace shoal::vxlan::nft {
namespace {

// User data is a list of records: one byte of type, one byte of length, and the content.
class UserData {
 public:
  UserData& put(uint8_t type, ByteView content) {
    bytes_.push_back(type);
    bytes_.push_back(static_cast<uint8_t>(content.size()));
    bytes_.insert(bytes_.end(), content.begin(), content.end());
    return *this;
  }
  UserData& put(uint8_t type, uint32_t number) { return put(type, Fields().mark(number).bytes()); }
  const Bytes& bytes() const { return bytes_; }

 private:
  Bytes bytes_;
};

// The numbers below are those of nft's enum expr_types, enum proto_desc_id and header templates.
Bytes describe_expression(uint32_t kind, const UserData& details) {
  return UserData().put(0, kind).put(1, details.bytes()).bytes();
}

Bytes describe_field(Field field) {
  constexpr uint32_t kPayload = 7, kMeta = 9, kCt = 12, kNumgen = 23;
  constexpr uint32_t kIpHeader = 12, kIp6Header = 13, kEtherHeader = 17, kTransportBase = 3;
  // nft takes only the type from this expression, so any modulus will do.
  constexpr uint32_t kModulus = 65536;
  const auto header = [](uint32_t protocol, uint32_t member) {
    return describe_expression(kPayload, UserData().put(0, protocol).put(1, member));
  };
  const FieldLayout layout = layout_of(field);
  switch (field) {
    case kEtherSaddr:
      return header(kEtherHeader, 2);
    case kIpDaddr:
      return header(kIpHeader, 12);
    case kIp6Daddr:
      return header(kIp6Header, 9);
    case kIifname:
    case kOifname:
    case kL4proto:
    case kMark:
    case kPriority:
      return describe_expression(kMeta, UserData().put(0, layout.selector));
    case kCtZone:
      return describe_expression(kCt, UserData().put(0, layout.selector).put(1, UINT32_MAX));
    case kRandom:
      return describe_expression(kNumgen,
                                 UserData().put(0, NFT_NG_RANDOM).put(1, kModulus).put(2, 0));
    default:
      SHOAL_CHECK(
          layout.origin == FieldLayout::kTransportHeader && layout.type == DataType::kInteger,
          "a set with an untyped integer needs a description of each field");
      return describe_expression(kPayload, UserData()
                                               .put(0, 0)
                                               .put(1, 0)
                                               .put(2, kTransportBase)
                                               .put(3, layout.selector * 8)
                                               .put(4, layout.size * 8));
  }
}

Bytes describe_key(const Key& key) {
  constexpr uint32_t kConcatenation = 13;
  if (key.size() == 1) return describe_field(key.front());
  UserData parts;
  uint8_t index = 0;
  for (const Field field : key) parts.put(index++, describe_field(field));
  return describe_expression(kConcatenation, parts);
}

uint32_t byte_order_of(const Key& key) {
  constexpr uint32_t kMixed = 0, kHost = 1, kNetwork = 2;
  if (key.size() != 1) return kMixed;
  return layout_of(key.front()).host_order ? kHost : kNetwork;
}

}  // namespace

FieldLayout layout_of(Field field) {
  using L = FieldLayout;
  using T = DataType;
  constexpr bool kHost = true, kNetwork = false;
  // An ICMP error quotes the packet from its IP header on, 8 bytes after the error's own start.
  constexpr uint32_t kQuote = 8;
  constexpr uint32_t kOnIif = NFTA_FIB_F_IIF;
  if (field >= kNdOption) {
    return {L::kTransportHeader, 8U * (field - kNdOption + 1U) + 1, 7, T::kInteger, kNetwork};
  }
  // clang-format off
  switch (field) {
    case kIifname:         return {L::kMeta, NFT_META_IIFNAME, 16, T::kIfname, kHost};
    case kOifname:         return {L::kMeta, NFT_META_OIFNAME, 16, T::kIfname, kHost};
    case kIifkind:         return {L::kMeta, NFT_META_IIFKIND, 16, T::kIfname, kHost};
    case kNfproto:         return {L::kMeta, NFT_META_NFPROTO, 1, T::kNfproto, kHost};
    case kL4proto:         return {L::kMeta, NFT_META_L4PROTO, 1, T::kProtocol, kHost};
    case kEtherType:       return {L::kMeta, NFT_META_PROTOCOL, 2, T::kEtherType, kNetwork};
    case kMark:            return {L::kMeta, NFT_META_MARK, 4, T::kMark, kHost};
    case kPriority:        return {L::kMeta, NFT_META_PRIORITY, 4, T::kClassid, kHost};
    case kPacketType:      return {L::kMeta, NFT_META_PKTTYPE, 1, T::kPacketType, kHost};
    case kLength:          return {L::kMeta, NFT_META_LEN, 4, T::kInteger, kHost};
    case kCameByIpsec:     return {L::kMeta, NFT_META_SECPATH, 1, T::kBoolean, kHost};
    case kLeavesByIpsec:   return {L::kRoute, NFT_RT_XFRM, 1, T::kBoolean, kHost};
    case kEtherSaddr:      return {L::kLinkHeader, 6, 6, T::kEther, kNetwork};
    case kEtherDaddr:      return {L::kLinkHeader, 0, 6, T::kEther, kNetwork};
    case kFrameType:       return {L::kLinkHeader, 12, 2, T::kEtherType, kNetwork};
    case kVlanTag:         return {L::kLinkHeader, 14, 4, T::kInteger, kNetwork};
    case kArpSenderMac:    return {L::kNetworkHeader, 8, 6, T::kEther, kNetwork};
    case kArpSenderIp:     return {L::kNetworkHeader, 14, 4, T::kIpv4, kNetwork};
    case kIpSaddr:         return {L::kNetworkHeader, 12, 4, T::kIpv4, kNetwork};
    case kIpDaddr:         return {L::kNetworkHeader, 16, 4, T::kIpv4, kNetwork};
    case kIp6Saddr:        return {L::kNetworkHeader, 8, 16, T::kIpv6, kNetwork};
    case kIp6Daddr:        return {L::kNetworkHeader, 24, 16, T::kIpv6, kNetwork};
    case kIpTtl:           return {L::kNetworkHeader, 8, 1, T::kInteger, kNetwork};
    case kIp6HopLimit:     return {L::kNetworkHeader, 7, 1, T::kInteger, kNetwork};
    case kIpFragment:      return {L::kNetworkHeader, 6, 2, T::kInteger, kNetwork};
    case kIp6Fragment:     return {L::kExtensionHeader, 44, 2, T::kInteger, kNetwork};
    case kSport:           return {L::kTransportHeader, 0, 2, T::kService, kNetwork};
    case kDport:           return {L::kTransportHeader, 2, 2, T::kService, kNetwork};
    case kDportBlock:      return {L::kTransportHeader, 2, 1, T::kInteger, kNetwork};
    case kTcpFlags:        return {L::kTransportHeader, 13, 1, T::kTcpFlag, kNetwork};
    case kTcpMss:          return {L::kTcpOption, 2, 2, T::kInteger, kNetwork};
    case kRouteMss:        return {L::kRoute, NFT_RT_TCPMSS, 2, T::kInteger, kHost};
    case kIcmpType:        return {L::kTransportHeader, 0, 1, T::kIcmpType, kNetwork};
    case kIcmp6Type:       return {L::kTransportHeader, 0, 1, T::kIcmp6Type, kNetwork};
    case kNdTarget:        return {L::kTransportHeader, 8, 16, T::kInteger, kNetwork};
    case kQuotedDport4:    return {L::kTransportHeader, kQuote + 20 + 2, 2, T::kInteger, kNetwork};
    case kQuotedDport6:    return {L::kTransportHeader, kQuote + 40 + 2, 2, T::kInteger, kNetwork};
    case kVni:             return {L::kTransportHeader, 12, 3, T::kInteger, kNetwork};
    case kCtState:         return {L::kConntrack, NFT_CT_STATE, 4, T::kCtState, kHost};
    case kCtStatus:        return {L::kConntrack, NFT_CT_STATUS, 4, T::kCtStatus, kHost};
    case kCtMark:          return {L::kConntrack, NFT_CT_MARK, 4, T::kMark, kHost};
    case kCtDirection:     return {L::kConntrack, NFT_CT_DIRECTION, 1, T::kCtDirection, kHost};
    case kCtProtocol:      return {L::kConntrack, NFT_CT_PROTOCOL, 1, T::kProtocol, kNetwork};
    case kCtZone:          return {L::kOriginalTuple, NFT_CT_ZONE, 2, T::kInteger, kHost};
    case kSaddrType:       return {L::kFib, NFTA_FIB_F_SADDR, 4, T::kAddressType, kHost};
    case kDaddrType:       return {L::kFib, NFTA_FIB_F_DADDR, 4, T::kAddressType, kHost};
    case kDaddrTypeOnIif:  return {L::kFib, NFTA_FIB_F_DADDR | kOnIif, 4, T::kAddressType, kHost};
    case kReversePath:     return {L::kFib, NFTA_FIB_F_SADDR | kOnIif, 4, T::kIfindex, kHost};
    case kLinkToSaddr:     return {L::kFib, NFTA_FIB_F_SADDR, 16, T::kIfname, kHost};
    case kCtOriginalSaddr4: return {L::kOriginalTuple, NFT_CT_SRC_IP, 4, T::kIpv4, kNetwork};
    case kCtOriginalSaddr6: return {L::kOriginalTuple, NFT_CT_SRC_IP6, 16, T::kIpv6, kNetwork};
    case kCtOriginalDaddr4: return {L::kOriginalTuple, NFT_CT_DST_IP, 4, T::kIpv4, kNetwork};
    case kCtOriginalDaddr6: return {L::kOriginalTuple, NFT_CT_DST_IP6, 16, T::kIpv6, kNetwork};
    case kCtReplySaddr4:   return {L::kReplyTuple, NFT_CT_SRC_IP, 4, T::kIpv4, kNetwork};
    case kCtReplySaddr6:   return {L::kReplyTuple, NFT_CT_SRC_IP6, 16, T::kIpv6, kNetwork};
    case kCtOriginalDport: return {L::kOriginalTuple, NFT_CT_PROTO_DST, 2, T::kService, kNetwork};
    case kNexthop4:        return {L::kRoute, NFT_RT_NEXTHOP4, 4, T::kIpv4, kNetwork};
    case kNexthop6:        return {L::kRoute, NFT_RT_NEXTHOP6, 16, T::kIpv6, kNetwork};
    case kNdOption:
    case kRandom:          break;
  }
  // clang-format on
  return {L::kNumgen, NFT_NG_RANDOM, 4, T::kInteger, kHost};
}

Bytes value_bytes(Field field, const Value& value) {
  if (const auto* address = std::get_if<Ip>(&value.held)) return Fields().ip(*address).bytes();
  if (const auto* address = std::get_if<Mac>(&value.held)) return Fields().mac(*address).bytes();
  if (const auto* name = std::get_if<std::string>(&value.held)) {
    return Fields().ifname(*name).bytes();
  }
  const FieldLayout layout = layout_of(field);
  uint32_t number = std::get<uint32_t>(value.held);
  Bytes out(layout.size);
  for (uint8_t& byte : out) {
    byte = static_cast<uint8_t>(number);
    number >>= 8;
  }
  if (!layout.host_order || std::endian::native == std::endian::big) std::ranges::reverse(out);
  return out;
}

uint32_t key_size(const Key& key) {
  if (key.size() == 1) return layout_of(key.front()).size;
  uint32_t size = 0;
  for (const Field field : key) size += (layout_of(field).size + 3) / 4 * 4;
  return size;
}

uint32_t key_type(const Key& key) {
  constexpr uint32_t kTypeBits = 6;
  uint32_t type = 0;
  for (const Field field : key) {
    type = type << kTypeBits | static_cast<uint32_t>(layout_of(field).type);
  }
  return type;
}

Bytes set_user_data(const Key& key, const Key& value) {
  // The record types of libnftnl's udata.h.
  constexpr uint8_t kKeyOrder = 0, kValueOrder = 1, kKeyTypeof = 3, kValueTypeof = 4;
  const auto is_untyped = [](Field field) { return layout_of(field).type == DataType::kInteger; };
  UserData out;
  out.put(kKeyOrder, byte_order_of(key));
  if (!value.empty()) out.put(kValueOrder, byte_order_of(value));
  // nft has no type name for a plain integer, so it declares such a set with "typeof".
  if (std::ranges::any_of(key, is_untyped) || std::ranges::any_of(value, is_untyped)) {
    out.put(kKeyTypeof, describe_key(key));
    if (!value.empty()) out.put(kValueTypeof, describe_key(value));
  }
  return out.bytes();
}

}  // namespace shoal::vxlan::nft
