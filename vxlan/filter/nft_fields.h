// How the kernel loads each nft::Field, and how nft(8) names its type. Used only by the encoder.
#pragma once

#include <cstdint>
#include <optional>

#include "base/codec/bytes.h"
#include "vxlan/filter/nft_rule.h"

namespace shoal::vxlan::nft {

// nft's numbers for data types (include/datatype.h in its source). The kernel only stores them.
enum class DataType : uint8_t {
  kNfproto = 2,
  kInteger = 4,
  kIpv4 = 7,
  kIpv6 = 8,
  kEther = 9,
  kEtherType = 10,
  kProtocol = 12,
  kService = 13,
  kIcmpType = 14,
  kTcpFlag = 15,
  kMark = 19,
  kIfindex = 20,
  kClassid = 23,
  kCtState = 26,
  kCtDirection = 27,
  kCtStatus = 28,
  kIcmp6Type = 29,
  kPacketType = 30,
  kAddressType = 38,
  kBoolean = 39,
  kIfname = 41,
};

struct FieldLayout {
  enum Origin : uint8_t {
    kMeta,
    kLinkHeader,
    kNetworkHeader,
    kTransportHeader,
    kTcpOption,
    kExtensionHeader,
    kConntrack,
    kOriginalTuple,
    kReplyTuple,
    kFib,
    kRoute,
    kNumgen,
  };

  Origin origin;
  uint32_t selector;  // the offset in a header, otherwise the kernel's key or flags
  uint32_t size;      // bytes
  DataType type;
  bool host_order;
};

FieldLayout layout_of(Field field);
// Returns the value as the kernel holds that field in a register.
Bytes value_bytes(Field field, const Value& value);
// Returns the size of a key. Each field of a concatenation is padded to four bytes.
uint32_t key_size(const Key& key);
// Returns nft's number for the type of a key.
uint32_t key_type(const Key& key);
// Returns the user data from which nft learns the byte orders and types of a set. Without it, nft
// would list the set in a form that it cannot load again.
Bytes set_user_data(const Key& key, const Key& value);

}  // namespace shoal::vxlan::nft
