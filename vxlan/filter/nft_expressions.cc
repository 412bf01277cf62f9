#include "vxlan/filter/nft_expressions.h"

#include <endian.h>
#include <linux/netfilter/nf_nat.h>

#include <algorithm>

#include "base/types/check.h"
#include "vxlan/filter/netfilter_writer.h"
#include "vxlan/filter/nft_fields.h"

namespace shoal::vxlan::nft {
namespace {

// Every step loads its operands from the start of the first register on.
constexpr uint32_t kFirstRegister = NFT_REG_1;

// The kernel has two names for a register that starts at a multiple of 16 bytes, and lists this
// one.
uint32_t register_at(uint32_t offset) {
  return offset % NFT_REG_SIZE == 0 ? NFT_REG_1 + offset / NFT_REG_SIZE
                                    : NFT_REG32_00 + offset / NFT_REG32_SIZE;
}

// Returns the length of the mask's prefix in bytes, or 0 if it does not end at a byte boundary.
size_t whole_prefix_bytes(const Bytes& mask) {
  const auto end = std::ranges::find_if(mask, [](uint8_t byte) { return byte != 0xff; });
  const bool whole = std::all_of(end, mask.end(), [](uint8_t byte) { return byte == 0; });
  return whole ? static_cast<size_t>(end - mask.begin()) : 0;
}

class ExpressionWriter {
 public:
  ExpressionWriter(TableFamily family, std::vector<Set>& anonymous)
      : family_(family),
        anonymous_(anonymous),
        knows_ip_version_(family == TableFamily::kIp || family == TableFamily::kIp6) {}

  Bytes take() { return out_.take(); }

  void operator()(const Compare& step) {
    Bytes value = value_bytes(step.field, step.value);
    const Bytes bits = step.mask ? value_bytes(step.field, *step.mask) : Bytes();
    FieldLayout layout = layout_of(step.field);
    const size_t prefix = whole_prefix_bytes(bits);
    if (layout.origin == FieldLayout::kNetworkHeader && prefix > 0) {
      // Loading only the prefix saves the mask.
      require_header(step.field);
      layout.size = static_cast<uint32_t>(prefix);
      payload(layout, kFirstRegister, false);
      value.resize(prefix);
    } else {
      load({step.field});
      if (step.mask) mask(bits);
    }
    compare(step.equal, value);
    if (!step.equal) return;
    if (step.field == kNfproto || step.field == kEtherType) knows_ip_version_ = true;
    if (step.field == kL4proto) protocol_ = value.front();
  }

  void operator()(const InRange& step) {
    load({step.field});
    // The kernel compares bytes, so the most significant one must come first.
    const FieldLayout layout = layout_of(step.field);
    const bool swapped = layout.host_order && layout.size > 1;
    if (swapped) to_network_order(layout.size);
    const auto bound = [&](uint32_t number) {
      return value_bytes(step.field, swapped ? htobe32(number) : number);
    };
    SHOAL_CHECK(!swapped || layout.size == sizeof(uint32_t), "htobe32() converts only four bytes");
    out_.put_expression("range", [&] {
      out_.put_number(NFTA_RANGE_SREG, kFirstRegister);
      out_.put_number(NFTA_RANGE_OP, step.inside ? NFT_RANGE_EQ : NFT_RANGE_NEQ);
      out_.put_data(NFTA_RANGE_FROM_DATA, bound(step.first));
      out_.put_data(NFTA_RANGE_TO_DATA, bound(step.last));
    });
  }

  void operator()(const InList& step) {
    Set& set = add_anonymous("__set", step.field);
    for (const Value& value : step.values) {
      set.elements.push_back({{}, value_bytes(step.field, value), {}, {}});
    }
    (*this)(InSet{set.key, step.inside, set.name});
  }

  void operator()(const InSet& step) {
    load(step.key);
    look_up(step.set, std::nullopt, step.inside ? 0 : NFT_LOOKUP_F_INV);
  }

  void operator()(const Assign& step) {
    require_header(step.field);
    produce(step.source, step.field);
    access(step.field, kFirstRegister, Access::kStore);
  }

  void operator()(const Remember& step) {
    load(step.key);
    out_.put_expression("dynset", [&] {
      out_.put_number(NFTA_DYNSET_SREG_KEY, kFirstRegister);
      out_.put_number(NFTA_DYNSET_OP, step.refresh ? NFT_DYNSET_OP_UPDATE : NFT_DYNSET_OP_ADD);
      out_.put_string(NFTA_DYNSET_SET_NAME, step.set);
    });
  }

  void operator()(const RememberOriginal& step) {
    produce(step.key, step.key.field);
    access(step.key.field, NFT_REG_2, Access::kLoad);
    out_.put_expression("dynset", [&] {
      out_.put_number(NFTA_DYNSET_SREG_KEY, kFirstRegister);
      out_.put_number(NFTA_DYNSET_SREG_DATA, NFT_REG_2);
      out_.put_number(NFTA_DYNSET_OP, NFT_DYNSET_OP_UPDATE);
      out_.put_string(NFTA_DYNSET_SET_NAME, step.map);
    });
  }

  void operator()(const Count& step) {
    out_.put_expression("objref", [&] {
      out_.put_string(NFTA_OBJREF_IMM_NAME, step.counter);
      out_.put_number(NFTA_OBJREF_IMM_TYPE, NFT_OBJECT_COUNTER);
    });
  }

  void operator()(const Nat& step) {
    const Field address = daddr(step.family);
    require_header(address);
    produce(step.source, address);
    const uint32_t port_register =
        step.port != 0 ? load_port(step.port) : register_at(layout_of(address).size);
    out_.put_expression("nat", [&] {
      out_.put_number(NFTA_NAT_TYPE, step.destination ? NFT_NAT_DNAT : NFT_NAT_SNAT);
      out_.put_number(NFTA_NAT_FAMILY, nfproto(step.family));
      out_.put_number(NFTA_NAT_REG_ADDR_MIN, kFirstRegister);
      if (step.with_port) out_.put_number(NFTA_NAT_REG_PROTO_MIN, port_register);
      out_.put_number(NFTA_NAT_FLAGS,
                      NF_NAT_RANGE_MAP_IPS | (step.with_port ? NF_NAT_RANGE_PROTO_SPECIFIED : 0));
    });
  }

  void operator()(const Tproxy& step) {
    produce(Value(step.address), daddr(step.address.family()));
    const uint32_t port_register = load_port(step.port);
    out_.put_expression("tproxy", [&] {
      out_.put_number(NFTA_TPROXY_FAMILY, nfproto(step.address.family()));
      out_.put_number(NFTA_TPROXY_REG_ADDR, kFirstRegister);
      out_.put_number(NFTA_TPROXY_REG_PORT, port_register);
    });
  }

  void operator()(const Dispatch& step) {
    load({step.field});
    if (!step.map.empty()) return look_up(step.map, NFT_REG_VERDICT);
    Set& map = add_anonymous("__map", step.field);
    map.verdicts = true;
    for (const auto& [value, chain] : step.chains) {
      map.elements.push_back(
          {{}, value_bytes(step.field, value), {}, {chain.begin(), chain.end()}});
    }
    look_up(map.name, NFT_REG_VERDICT);
  }

  void operator()(const Enter& step) { verdict(step.returns ? NFT_JUMP : NFT_GOTO, step.chain); }

  void operator()(Action action) {
    switch (action) {
      case Action::kAccept:
        return verdict(NF_ACCEPT);
      case Action::kDrop:
        return verdict(NF_DROP);
      case Action::kReturn:
        return verdict(NFT_RETURN);
      case Action::kMasquerade:
        return out_.put_expression("masq", [] {});
      case Action::kNotrack:
        return out_.put_expression("notrack", [] {});
      case Action::kRejectWithReset:
        return out_.put_expression("reject",
                                   [&] { out_.put_number(NFTA_REJECT_TYPE, NFT_REJECT_TCP_RST); });
      case Action::kRejectPort:
        return reject(NFT_REJECT_ICMPX_PORT_UNREACH);
      case Action::kRejectNoRoute:
        return reject(NFT_REJECT_ICMPX_NO_ROUTE);
    }
  }

 private:
  // Returns the register, which is behind that of an address.
  uint32_t load_port(uint16_t port) {
    out_.put_expression("immediate", [&] {
      out_.put_number(NFTA_IMMEDIATE_DREG, NFT_REG_2);
      out_.put_data(NFTA_IMMEDIATE_DATA, value_bytes(kDport, port));
    });
    return NFT_REG_2;
  }

  enum class Access { kLoad, kStore };

  // The kernel would choose the same names, but then a listing could not be compared with a rule.
  Set& add_anonymous(const std::string& prefix, Field field) {
    const auto number = std::ranges::count_if(
        anonymous_, [&](const Set& set) { return set.name.starts_with(prefix); });
    return anonymous_.emplace_back(Set{.name = prefix + std::to_string(number), .key = {field}});
  }

  // A header is read at fixed offsets, so the rule must first check that the packet has it.
  void require_header(Field field) {
    const FieldLayout layout = layout_of(field);
    if (layout.origin == FieldLayout::kLinkHeader && !knows_ethernet_ &&
        family_ != TableFamily::kBridge) {
      constexpr uint16_t kEthernet = 1;  // ARPHRD_ETHER
      knows_ethernet_ = true;
      meta(NFT_META_IIFTYPE, NFTA_META_DREG, kFirstRegister);
      compare(true, Fields().zone(kEthernet).bytes());
    }
    if (layout.origin != FieldLayout::kNetworkHeader || knows_ip_version_) return;
    const bool v4 = layout.type == DataType::kIpv4;
    if (field == kArpSenderMac || field == kArpSenderIp) {
      (*this)(Compare{kEtherType, true, kEtherArp, {}});
    } else if (family_ == TableFamily::kInet) {
      (*this)(Compare{kNfproto, true, nfproto(v4 ? Family::kV4 : Family::kV6), {}});
    } else {
      (*this)(Compare{kEtherType, true, v4 ? kEtherIp : kEtherIp6, {}});
    }
  }

  void load(const Key& key, uint32_t modulus = 0) {
    for (const Field field : key) require_header(field);
    uint32_t offset = 0;
    for (const Field field : key) {
      if (field == kRandom) {
        random({modulus, 0}, register_at(offset));
      } else {
        access(field, register_at(offset), Access::kLoad);
      }
      offset += NLA_ALIGN(layout_of(field).size);
    }
  }

  // Leaves a value for `target` in the first register.
  void produce(const Source& source, Field target) {
    if (const auto* value = std::get_if<Value>(&source)) {
      out_.put_expression("immediate", [&] {
        out_.put_number(NFTA_IMMEDIATE_DREG, kFirstRegister);
        out_.put_data(NFTA_IMMEDIATE_DATA, value_bytes(target, *value));
      });
    } else if (const auto* copied = std::get_if<Copied>(&source)) {
      load({copied->field});
      if (copied->mask) mask(value_bytes(copied->field, *copied->mask));
      if (copied->field == kRouteMss) to_network_order(layout_of(kRouteMss).size);
    } else if (const auto* mapped = std::get_if<Mapped>(&source)) {
      load(mapped->key, mapped->modulus);
      if (mapped->mask) mask(value_bytes(mapped->key.front(), *mapped->mask));
      look_up(mapped->map, kFirstRegister);
    } else if (const auto* hashed = std::get_if<Hashed>(&source)) {
      hash(*hashed);
    } else if (const auto* blended = std::get_if<Blended>(&source)) {
      load({blended->field});
      mask(value_bytes(blended->field, blended->mask), value_bytes(blended->field, blended->bits));
    } else {
      random(std::get<Random>(source), kFirstRegister);
    }
  }

  void access(Field field, uint32_t reg, Access how) {
    const FieldLayout layout = layout_of(field);
    const bool store = how == Access::kStore;
    switch (layout.origin) {
      case FieldLayout::kMeta:
        return meta(layout.selector, store ? NFTA_META_SREG : NFTA_META_DREG, reg);
      case FieldLayout::kConntrack:
      case FieldLayout::kOriginalTuple:
      case FieldLayout::kReplyTuple:
        return out_.put_expression("ct", [&] {
          out_.put_number(store ? NFTA_CT_SREG : NFTA_CT_DREG, reg);
          out_.put_number(NFTA_CT_KEY, layout.selector);
          if (layout.origin != FieldLayout::kConntrack) {
            const bool reply = layout.origin == FieldLayout::kReplyTuple;
            out_.put_byte(NFTA_CT_DIRECTION, reply ? kReply : kOriginal);
          }
        });
      case FieldLayout::kFib:
        return out_.put_expression("fib", [&] {
          out_.put_number(NFTA_FIB_DREG, reg);
          out_.put_number(NFTA_FIB_RESULT, layout.type == DataType::kIfindex ? NFT_FIB_RESULT_OIF
                                           : layout.type == DataType::kIfname
                                               ? NFT_FIB_RESULT_OIFNAME
                                               : NFT_FIB_RESULT_ADDRTYPE);
          out_.put_number(NFTA_FIB_FLAGS, layout.selector);
        });
      case FieldLayout::kRoute:
        return out_.put_expression("rt", [&] {
          out_.put_number(NFTA_RT_KEY, layout.selector);
          out_.put_number(NFTA_RT_DREG, reg);
        });
      case FieldLayout::kTcpOption:
      case FieldLayout::kExtensionHeader:
        return out_.put_expression("exthdr", [&] {
          constexpr uint32_t kAfterKindAndLength = 2;
          out_.put_number(store ? NFTA_EXTHDR_SREG : NFTA_EXTHDR_DREG, reg);
          out_.put_byte(NFTA_EXTHDR_TYPE, static_cast<uint8_t>(layout.selector));
          out_.put_number(NFTA_EXTHDR_OFFSET, kAfterKindAndLength);
          out_.put_number(NFTA_EXTHDR_LEN, layout.size);
          const bool option = layout.origin == FieldLayout::kTcpOption;
          out_.put_number(NFTA_EXTHDR_OP, option ? NFT_EXTHDR_OP_TCPOPT : NFT_EXTHDR_OP_IPV6);
        });
      default:
        return payload(layout, reg, store);
    }
  }

  void meta(uint32_t key, uint16_t attribute, uint32_t reg) {
    out_.put_expression("meta", [&] {
      out_.put_number(NFTA_META_KEY, key);
      out_.put_number(attribute, reg);
    });
  }

  void payload(const FieldLayout& layout, uint32_t reg, bool store) {
    // The offsets of the checksums in their headers.
    constexpr uint32_t kIpChecksum = 10, kUdpChecksum = 6, kTcpChecksum = 16;
    const bool network = layout.origin == FieldLayout::kNetworkHeader;
    uint32_t base = network ? NFT_PAYLOAD_NETWORK_HEADER : NFT_PAYLOAD_LL_HEADER;
    uint32_t checksum = layout.type == DataType::kIpv4 ? kIpChecksum : 0;
    if (layout.origin == FieldLayout::kTransportHeader) {
      base = NFT_PAYLOAD_TRANSPORT_HEADER;
      checksum = protocol_ == kUdp ? kUdpChecksum : kTcpChecksum;
    }
    out_.put_expression("payload", [&] {
      out_.put_number(store ? NFTA_PAYLOAD_SREG : NFTA_PAYLOAD_DREG, reg);
      out_.put_number(NFTA_PAYLOAD_BASE, base);
      out_.put_number(NFTA_PAYLOAD_OFFSET, layout.selector);
      out_.put_number(NFTA_PAYLOAD_LEN, layout.size);
      if (!store) return;
      out_.put_number(NFTA_PAYLOAD_CSUM_TYPE,
                      checksum == 0 ? NFT_PAYLOAD_CSUM_NONE : NFT_PAYLOAD_CSUM_INET);
      out_.put_number(NFTA_PAYLOAD_CSUM_OFFSET, checksum);
      out_.put_number(NFTA_PAYLOAD_CSUM_FLAGS, network ? NFT_PAYLOAD_L4CSUM_PSEUDOHDR : 0);
    });
  }

  void compare(bool equal, const Bytes& value) {
    out_.put_expression("cmp", [&] {
      out_.put_number(NFTA_CMP_SREG, kFirstRegister);
      out_.put_number(NFTA_CMP_OP, equal ? NFT_CMP_EQ : NFT_CMP_NEQ);
      out_.put_data(NFTA_CMP_DATA, value);
    });
  }

  void mask(const Bytes& bits, const Bytes& flipped = {}) {
    out_.put_expression("bitwise", [&] {
      out_.put_number(NFTA_BITWISE_SREG, kFirstRegister);
      out_.put_number(NFTA_BITWISE_DREG, kFirstRegister);
      out_.put_number(NFTA_BITWISE_LEN, static_cast<uint32_t>(bits.size()));
      out_.put_data(NFTA_BITWISE_MASK, bits);
      out_.put_data(NFTA_BITWISE_XOR, flipped.empty() ? Bytes(bits.size()) : flipped);
    });
  }

  void to_network_order(uint32_t size) {
    out_.put_expression("byteorder", [&] {
      out_.put_number(NFTA_BYTEORDER_SREG, kFirstRegister);
      out_.put_number(NFTA_BYTEORDER_DREG, kFirstRegister);
      out_.put_number(NFTA_BYTEORDER_OP, NFT_BYTEORDER_HTON);
      out_.put_number(NFTA_BYTEORDER_LEN, size);
      out_.put_number(NFTA_BYTEORDER_SIZE, size);
    });
  }

  void look_up(std::string_view set, std::optional<uint32_t> result, uint32_t flags = 0) {
    out_.put_expression("lookup", [&] {
      out_.put_string(NFTA_LOOKUP_SET, set);
      out_.put_number(NFTA_LOOKUP_SREG, kFirstRegister);
      if (result) out_.put_number(NFTA_LOOKUP_DREG, *result);
      out_.put_number(NFTA_LOOKUP_FLAGS, flags);
    });
  }

  void random(const Random& source, uint32_t reg) {
    out_.put_expression("numgen", [&] {
      out_.put_number(NFTA_NG_DREG, reg);
      out_.put_number(NFTA_NG_MODULUS, source.modulus);
      out_.put_number(NFTA_NG_TYPE, NFT_NG_RANDOM);
      out_.put_number(NFTA_NG_OFFSET, source.offset);
    });
  }

  void hash(const Hashed& source) {
    require_header(source.field);
    access(source.field, NFT_REG_2, Access::kLoad);
    out_.put_expression("hash", [&] {
      out_.put_number(NFTA_HASH_SREG, NFT_REG_2);
      out_.put_number(NFTA_HASH_DREG, kFirstRegister);
      out_.put_number(NFTA_HASH_LEN, layout_of(source.field).size);
      out_.put_number(NFTA_HASH_MODULUS, source.modulus);
      out_.put_number(NFTA_HASH_SEED, source.seed);
      out_.put_number(NFTA_HASH_OFFSET, source.offset);
      out_.put_number(NFTA_HASH_TYPE, NFT_HASH_JENKINS);
    });
  }

  void verdict(int code, std::string_view chain = {}) {
    out_.put_expression("immediate", [&] {
      out_.put_number(NFTA_IMMEDIATE_DREG, NFT_REG_VERDICT);
      put_verdict(out_, NFTA_IMMEDIATE_DATA, code, chain);
    });
  }

  void reject(uint8_t code) {
    out_.put_expression("reject", [&] {
      out_.put_number(NFTA_REJECT_TYPE, NFT_REJECT_ICMPX_UNREACH);
      out_.put_byte(NFTA_REJECT_ICMP_CODE, code);
    });
  }

  TableFamily family_;
  std::vector<Set>& anonymous_;
  NetfilterWriter out_;
  // What earlier steps have established about the packet.
  bool knows_ip_version_;
  bool knows_ethernet_ = false;
  uint8_t protocol_ = 0;
};

}  // namespace

Bytes encode_expressions(const Rule& rule, TableFamily family, std::vector<Set>& anonymous) {
  ExpressionWriter writer(family, anonymous);
  for (const Step& step : rule.steps()) std::visit(writer, step);
  return writer.take();
}

void put_verdict(NetfilterWriter& out, uint16_t attribute, int code, std::string_view chain) {
  out.nest_as_listed(attribute, [&] {
    out.nest_as_listed(NFTA_DATA_VERDICT, [&] {
      out.put_number(NFTA_VERDICT_CODE, static_cast<uint32_t>(code));
      if (!chain.empty()) out.put_string(NFTA_VERDICT_CHAIN, chain);
    });
  });
}

}  // namespace shoal::vxlan::nft
