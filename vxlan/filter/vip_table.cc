#include "vxlan/filter/vip_table.h"

#include <array>
#include <charconv>
#include <optional>

#include "vxlan/filter/netfilter_writer.h"

namespace shoal::vxlan {
namespace {

constexpr std::string_view kOutput = "output";
constexpr std::string_view kUnled = "unled";
constexpr std::string_view kPrerouting = "prerouting";
constexpr std::string_view kForward = "forward";
constexpr std::string_view kRefuse = "refuse";
constexpr uint32_t kNatPriority = static_cast<uint32_t>(-100);
constexpr uint32_t kFilterPriority = 0;
constexpr size_t kHeaderSize = sizeof(nlmsghdr) + sizeof(nfgenmsg);

// Numbers by which nft names types when it lists maps.
constexpr uint32_t kNumberType = 4;
constexpr uint32_t kIpv4Type = 7;
constexpr uint32_t kIpv6Type = 8;
constexpr uint32_t kClassType = 23;
constexpr uint32_t kTypeBits = 6;

// What nft notes for itself of a map, so that it can list it in words that it can read again: byte
// orders, and for backends "typeof ip daddr . numgen random mod 65536 : ip daddr".
constexpr uint8_t kSizeNotes[] = {0, 4, 2, 0, 0, 0, 1, 4, 1, 0, 0, 0, 6, 4, 0, 0, 0, 0};
constexpr uint8_t kPickNotes[] = {0, 4, 1, 0, 0, 0, 1, 4, 0, 0, 0, 0, 6, 4, 0, 0, 0, 0};
constexpr uint8_t kBackend4Notes[] = {
    0, 4, 0, 0,  0, 0, 1,  4, 2, 0,  0, 0, 3, 58, 0, 4,  13, 0, 0, 0, 1,  50, 0, 20, 0,
    4, 7, 0, 0,  0, 1, 12, 0, 4, 12, 0, 0, 0, 1,  4, 12, 0,  0, 0, 1, 26, 0,  4, 23, 0,
    0, 0, 1, 18, 0, 4, 1,  0, 0, 0,  1, 4, 0, 0,  1, 0,  2,  4, 0, 0, 0,  0,  4, 20, 0,
    4, 7, 0, 0,  0, 1, 12, 0, 4, 12, 0, 0, 0, 1,  4, 12, 0,  0, 0, 6, 4,  0,  0, 0,  0};
constexpr uint8_t kBackend6Notes[] = {
    0, 4, 0, 0,  0, 0, 1,  4, 2, 0,  0, 0, 3, 58, 0, 4, 13, 0, 0, 0, 1,  50, 0, 20, 0,
    4, 7, 0, 0,  0, 1, 12, 0, 4, 13, 0, 0, 0, 1,  4, 9, 0,  0, 0, 1, 26, 0,  4, 23, 0,
    0, 0, 1, 18, 0, 4, 1,  0, 0, 0,  1, 4, 0, 0,  1, 0, 2,  4, 0, 0, 0,  0,  4, 20, 0,
    4, 7, 0, 0,  0, 1, 12, 0, 4, 13, 0, 0, 0, 1,  4, 9, 0,  0, 0, 6, 4,  0,  0, 0,  0};

struct Words {
  std::string_view size, pick, backend, chain;
  uint8_t protocol;
  uint32_t type, length, offset;  // of the address; where a packet has its destination
  // Registers have 16 bytes or, by other numbers, four: the one after an address.
  uint32_t after;
  std::span<const uint8_t> backend_notes;
};
constexpr Words kV4{"size4",   "pick4", "backend4", "ipv4-of-", NFPROTO_IPV4,
                    kIpv4Type, 4,       16,         9,          kBackend4Notes};
constexpr Words kV6{"size6",   "pick6", "backend6", "ipv6-of-", NFPROTO_IPV6,
                    kIpv6Type, 16,      24,         2,          kBackend6Notes};

const Words& words_of(Family family) { return family == Family::kV4 ? kV4 : kV6; }

std::string name_of(const VipChain& chain) {
  return std::string(words_of(chain.family).chain) + std::to_string(chain.size);
}

// Numbers of backends and their places: in the host's order, as nftables draws them.
void put_count(Bytes& out, uint32_t number) {
  std::array<uint8_t, sizeof number> bytes;
  std::memcpy(bytes.data(), &number, sizeof number);
  out.insert(out.end(), bytes.begin(), bytes.end());
}

uint32_t count_at(ByteView bytes) {
  uint32_t number = 0;
  std::memcpy(&number, bytes.data(), sizeof number);
  return number;
}

Bytes bytes_of(const Ip& ip) { return {ip.bytes().begin(), ip.bytes().end()}; }

// What one rule does, expression by expression, with every attribute that the kernel lists and in
// its order: so what is there can be compared with what should be.
class Rule {
 public:
  template <typename Fill>
  Rule& add(std::string_view name, Fill fill) {
    out_.put_expression(name, fill);
    return *this;
  }
  Rule& only(uint32_t key, uint8_t value) {
    add("meta", [&] {
      out_.put_number(NFTA_META_KEY, key);
      out_.put_number(NFTA_META_DREG, 1);
    });
    return add("cmp", [&] {
      out_.put_number(NFTA_CMP_SREG, 1);
      out_.put_number(NFTA_CMP_OP, NFT_CMP_EQ);
      out_.put_value(NFTA_CMP_DATA, value);
    });
  }
  Rule& only_new() {
    const uint32_t nothing = 0;
    const uint32_t is_new = 1U << 3;  // NF_CT_STATE_BIT(IP_CT_NEW)
    add("ct", [&] {
      out_.put_number(NFTA_CT_DREG, 1);
      out_.put_number(NFTA_CT_KEY, NFT_CT_STATE);
    });
    add("bitwise", [&] {
      out_.put_number(NFTA_BITWISE_SREG, 1);
      out_.put_number(NFTA_BITWISE_DREG, 1);
      out_.put_number(NFTA_BITWISE_LEN, sizeof is_new);
      out_.put_number(NFTA_BITWISE_OP, NFT_BITWISE_BOOL);
      out_.put_value(NFTA_BITWISE_MASK, is_new);
      out_.put_value(NFTA_BITWISE_XOR, nothing);
    });
    return add("cmp", [&] {
      out_.put_number(NFTA_CMP_SREG, 1);
      out_.put_number(NFTA_CMP_OP, NFT_CMP_NEQ);
      out_.put_value(NFTA_CMP_DATA, nothing);
    });
  }
  Rule& go_to(std::string_view chain) {
    return add("immediate", [&] {
      out_.put_number(NFTA_IMMEDIATE_DREG, NFT_REG_VERDICT);
      out_.nest_as_listed(NFTA_IMMEDIATE_DATA, [&] {
        out_.nest_as_listed(NFTA_DATA_VERDICT, [&] {
          out_.put_number(NFTA_VERDICT_CODE, static_cast<uint32_t>(NFT_GOTO));
          out_.put_string(NFTA_VERDICT_CHAIN, chain);
        });
      });
    });
  }
  Rule& load_destination(const Words& words) {
    return add("payload", [&] {
      out_.put_number(NFTA_PAYLOAD_DREG, 1);
      out_.put_number(NFTA_PAYLOAD_BASE, NFT_PAYLOAD_NETWORK_HEADER);
      out_.put_number(NFTA_PAYLOAD_OFFSET, words.offset);
      out_.put_number(NFTA_PAYLOAD_LEN, words.length);
    });
  }
  // `to` 0: what is found says where to go.
  Rule& look_up(std::string_view map, uint32_t to) {
    return add("lookup", [&] {
      out_.put_string(NFTA_LOOKUP_SET, map);
      out_.put_number(NFTA_LOOKUP_SREG, 1);
      out_.put_number(NFTA_LOOKUP_DREG, to);
      out_.put_number(NFTA_LOOKUP_FLAGS, 0);
    });
  }
  // nft has no words for a look-up by what was looked up. So that goes through the packet's
  // priority, which queues of the namespace's own may heed, and which ends at its interface.
  Rule& keep_in_priority() {
    return add("meta", [&] {
      out_.put_number(NFTA_META_KEY, NFT_META_PRIORITY);
      out_.put_number(NFTA_META_SREG, 1);
    });
  }
  Rule& load_priority() {
    return add("meta", [&] {
      out_.put_number(NFTA_META_KEY, NFT_META_PRIORITY);
      out_.put_number(NFTA_META_DREG, 1);
    });
  }
  Rule& draw(uint32_t of, uint32_t to) {
    return add("numgen", [&] {
      out_.put_number(NFTA_NG_DREG, to);
      out_.put_number(NFTA_NG_MODULUS, of);
      out_.put_number(NFTA_NG_TYPE, NFT_NG_RANDOM);
      out_.put_number(NFTA_NG_OFFSET, 0);
    });
  }
  Rule& translate(const Words& words) {
    return add("nat", [&] {
      out_.put_number(NFTA_NAT_TYPE, NFT_NAT_DNAT);
      out_.put_number(NFTA_NAT_FAMILY, words.protocol);
      out_.put_number(NFTA_NAT_REG_ADDR_MIN, 1);
      out_.put_number(NFTA_NAT_REG_ADDR_MAX, 1);
      out_.put_number(NFTA_NAT_FLAGS, 1);  // an address is given
    });
  }
  Rule& refuse(bool by_reset) {
    return add("reject", [&] {
      out_.put_number(NFTA_REJECT_TYPE, by_reset ? NFT_REJECT_TCP_RST : NFT_REJECT_ICMPX_UNREACH);
      const uint8_t code = NFT_REJECT_ICMPX_PORT_UNREACH;
      if (!by_reset) out_.put(NFTA_REJECT_ICMP_CODE, &code, sizeof code);
    });
  }
  Bytes take() { return out_.take(); }

 private:
  NetfilterWriter out_;
};

Bytes drawing_rule(const Words& words, uint32_t of) {
  return Rule()
      .only(NFT_META_NFPROTO, words.protocol)
      .load_destination(words)
      .draw(of, words.after)
      .look_up(words.backend, 1)
      .translate(words)
      .take();
}

std::vector<Bytes> rules_of(const VipChain& chain) {
  const Words& words = words_of(chain.family);
  std::vector<Bytes> rules = {drawing_rule(words, chain.size)};
  // The last may have left since the number was looked up; the first is there as long as any.
  if (chain.size > 1) rules.push_back(drawing_rule(words, 1));
  return rules;
}

void put_map(NetfilterWriter& out, std::string_view name, uint32_t id, std::array<uint32_t, 2> key,
             std::array<uint32_t, 2> data, std::span<const uint8_t> notes, uint32_t& sequence) {
  out.begin_table(NFT_MSG_NEWSET, NLM_F_CREATE, sequence++);
  out.put_string(NFTA_SET_TABLE, kVipTable);
  out.put_string(NFTA_SET_NAME, name);
  out.put_number(NFTA_SET_FLAGS, NFT_SET_MAP);
  out.put_number(NFTA_SET_KEY_TYPE, key[0]);
  out.put_number(NFTA_SET_KEY_LEN, key[1]);
  out.put_number(NFTA_SET_DATA_TYPE, data[0]);
  if (data[1] != 0) out.put_number(NFTA_SET_DATA_LEN, data[1]);
  out.put_number(NFTA_SET_ID, id);
  out.put(NFTA_SET_USERDATA, notes.data(), notes.size());
}

struct BaseHook {
  std::string_view type;
  uint32_t hook, priority;
};

// A chain without a hook is entered only from other chains.
void put_chain(NetfilterWriter& out, std::string_view name, std::optional<BaseHook> base,
               uint32_t& sequence) {
  out.begin_table(NFT_MSG_NEWCHAIN, NLM_F_CREATE, sequence++);
  out.put_string(NFTA_CHAIN_TABLE, kVipTable);
  out.put_string(NFTA_CHAIN_NAME, name);
  if (!base) return;
  out.nest(NFTA_CHAIN_HOOK, [&] {
    out.put_number(NFTA_HOOK_HOOKNUM, base->hook);
    out.put_number(NFTA_HOOK_PRIORITY, base->priority);
  });
  out.put_string(NFTA_CHAIN_TYPE, base->type);
}

void put_rules(NetfilterWriter& out, std::string_view chain, const std::vector<Bytes>& rules,
               uint32_t& sequence) {
  for (const Bytes& rule : rules) {
    out.begin_table(NFT_MSG_NEWRULE, NLM_F_CREATE | NLM_F_APPEND, sequence++);
    out.put_string(NFTA_RULE_TABLE, kVipTable);
    out.put_string(NFTA_RULE_CHAIN, chain);
    out.put(NFTA_RULE_EXPRESSIONS | NLA_F_NESTED, rule.data(), rule.size());
  }
}

void put_pick(NetfilterWriter& out, const VipChain& chain, uint32_t& sequence) {
  out.begin_table(NFT_MSG_NEWSETELEM, NLM_F_CREATE, sequence++);
  out.put_string(NFTA_SET_ELEM_LIST_TABLE, kVipTable);
  out.put_string(NFTA_SET_ELEM_LIST_SET, words_of(chain.family).pick);
  out.nest(NFTA_SET_ELEM_LIST_ELEMENTS, [&] {
    out.nest(NFTA_LIST_ELEM, [&] {
      out.nest(NFTA_SET_ELEM_KEY,
               [&] { out.put(NFTA_DATA_VALUE, &chain.size, sizeof chain.size); });
      out.nest(NFTA_SET_ELEM_DATA, [&] {
        out.nest(NFTA_DATA_VERDICT, [&] {
          out.put_number(NFTA_VERDICT_CODE, static_cast<uint32_t>(NFT_GOTO));
          out.put_string(NFTA_VERDICT_CHAIN, name_of(chain));
        });
      });
    });
  });
}

void put_table(NetfilterWriter& out, uint16_t message, uint32_t& sequence) {
  out.begin_table(message, message == NFT_MSG_NEWTABLE ? NLM_F_CREATE | NLM_F_ACK : 0, sequence++);
  out.put_string(NFTA_TABLE_NAME, kVipTable);
}

void put_skeleton(NetfilterWriter& out, uint32_t& sequence) {
  // Made first, so that removing it is no error when it is not there.
  for (const uint16_t message : {NFT_MSG_NEWTABLE, NFT_MSG_DELTABLE, NFT_MSG_NEWTABLE}) {
    put_table(out, message, sequence);
  }
  uint32_t id = 1;
  for (const Words& words : {kV4, kV6}) {
    const uint32_t pair = words.type << kTypeBits | kNumberType;
    const uint32_t number = sizeof(uint32_t);
    put_map(out, words.size, id++, {words.type, words.length}, {kClassType, number}, kSizeNotes,
            sequence);
    put_map(out, words.pick, id++, {kClassType, number}, {NFT_DATA_VERDICT, 0}, kPickNotes,
            sequence);
    put_map(out, words.backend, id++, {pair, words.length + number}, {words.type, words.length},
            words.backend_notes, sequence);
  }
  put_chain(out, kOutput, BaseHook{"nat", NF_INET_LOCAL_OUT, kNatPriority}, sequence);
  put_chain(out, kUnled, BaseHook{"filter", NF_INET_LOCAL_OUT, kFilterPriority}, sequence);
  put_chain(out, kPrerouting, BaseHook{"nat", NF_INET_PRE_ROUTING, kNatPriority}, sequence);
  put_chain(out, kForward, BaseHook{"filter", NF_INET_FORWARD, kFilterPriority}, sequence);
  put_chain(out, kRefuse, {}, sequence);
  for (const auto& [chain, rules] : vip_rules({})) put_rules(out, chain, rules, sequence);
}

std::string text_at(ByteView value) {
  const std::string_view text(reinterpret_cast<const char*>(value.data()), value.size());
  return std::string(text.substr(0, text.find('\0')));
}

}  // namespace

void add_vip_changes(const Ip& vip, const std::vector<Ip>* before, const std::vector<Ip>* after,
                     std::vector<ElementChange>& out) {
  const Words& words = words_of(vip.family());
  const size_t had = before == nullptr ? 0 : before->size();
  const size_t has = after == nullptr ? 0 : after->size();
  for (size_t i = 0; i < std::max(had, has); ++i) {
    if (i < had && i < has && (*before)[i] == (*after)[i]) continue;
    Bytes key = bytes_of(vip);
    put_count(key, static_cast<uint32_t>(i));
    if (i < had) out.push_back({false, {words.backend, key, {}, {}}});
    if (i < has) out.push_back({true, {words.backend, key, {}, bytes_of((*after)[i])}});
  }
  if (had == has && (before == nullptr) == (after == nullptr)) return;
  if (before != nullptr) out.push_back({false, {words.size, bytes_of(vip), {}, {}}});
  if (after == nullptr) return;
  ElementChange size{true, {words.size, bytes_of(vip), {}, {}}};
  put_count(size.element.value, static_cast<uint32_t>(has));
  out.push_back(std::move(size));
}

Result<std::map<Ip, std::vector<Ip>>> parse_vips(std::span<const MapElement> elements) {
  const Error foreign = data_loss("another process changed nftables table inet shoal-vip");
  std::map<Ip, std::vector<Ip>> out;
  size_t expected = 0;
  for (const MapElement& element : elements) {
    const Words& words = element.map.ends_with('4') ? kV4 : kV6;
    if (element.map != words.size) continue;
    if (element.key.size() != words.length || element.value.size() != sizeof(uint32_t)) {
      return foreign;
    }
    const uint32_t size = count_at(element.value);
    if (size > elements.size()) return foreign;
    out[*Ip::from_bytes(element.key)].resize(size);
    expected += size + 1;
  }
  if (expected != elements.size()) return foreign;
  for (const MapElement& element : elements) {
    const Words& words = element.map.ends_with('4') ? kV4 : kV6;
    if (element.map != words.backend) continue;
    const bool whole = element.key.size() == words.length + sizeof(uint32_t) &&
                       element.value.size() == words.length;
    if (!whole) return foreign;
    const ByteView key(element.key);
    const auto vip = out.find(*Ip::from_bytes(key.first(words.length)));
    const uint32_t place = count_at(key.subspan(words.length));
    if (vip == out.end() || place >= vip->second.size()) return foreign;
    vip->second[place] = *Ip::from_bytes(element.value);
  }
  return out;
}

TableRules vip_rules(const std::set<VipChain>& chains) {
  TableRules out;
  for (const Words& words : {kV4, kV6}) {
    out[std::string(kOutput)].push_back(Rule()
                                            .only(NFT_META_NFPROTO, words.protocol)
                                            .load_destination(words)
                                            .look_up(words.size, 1)
                                            .keep_in_priority()
                                            .load_priority()
                                            .look_up(words.pick, 0)
                                            .take());
    // What was led has another destination by now.
    out[std::string(kUnled)].push_back(Rule()
                                           .only_new()
                                           .only(NFT_META_NFPROTO, words.protocol)
                                           .load_destination(words)
                                           .look_up(words.size, 1)
                                           .keep_in_priority()
                                           .go_to(kRefuse)
                                           .take());
  }
  out[std::string(kPrerouting)] = out[std::string(kOutput)];
  out[std::string(kForward)] = out[std::string(kUnled)];
  out[std::string(kRefuse)] = {Rule().only(NFT_META_L4PROTO, IPPROTO_TCP).refuse(true).take(),
                               Rule().refuse(false).take()};
  for (const VipChain& chain : chains) out[name_of(chain)] = rules_of(chain);
  return out;
}

std::set<VipChain> vip_chains_of(const TableRules& rules) {
  std::set<VipChain> out;
  for (const auto& [name, unused] : rules) {
    for (const Family family : {Family::kV4, Family::kV6}) {
      const std::string_view stem = words_of(family).chain;
      VipChain chain{family, 0};
      if (!name.starts_with(stem)) continue;
      std::from_chars(name.data() + stem.size(), name.data() + name.size(), chain.size);
      if (chain.size != 0) out.insert(chain);
    }
  }
  return out;
}

bool are_picks_of(std::span<const MapElement> elements, Family family,
                  const std::set<VipChain>& chains) {
  std::set<uint32_t> wanted;
  for (const VipChain& chain : chains) {
    if (chain.family == family) wanted.insert(chain.size);
  }
  std::set<uint32_t> listed;
  for (const MapElement& element : elements) {
    if (element.key.size() == sizeof(uint32_t)) listed.insert(count_at(element.key));
  }
  return listed == wanted;
}

Bytes encode_vip_batch(bool anew, const std::set<VipChain>& chains,
                       std::span<const ElementChange> changes, uint32_t sequence) {
  NetfilterWriter out;
  out.begin_batch(sequence++);
  if (anew) put_skeleton(out, sequence);
  for (const VipChain& chain : chains) {
    put_chain(out, name_of(chain), {}, sequence);
    put_rules(out, name_of(chain), rules_of(chain), sequence);
    put_pick(out, chain, sequence);
  }
  put_element_changes(out, kVipTable, changes, sequence);
  out.end_batch(sequence);
  return out.take();
}

Bytes encode_table_removal(std::string_view table, uint32_t sequence) {
  NetfilterWriter out;
  out.begin_batch(sequence++);
  out.begin_table(NFT_MSG_DELTABLE, NLM_F_ACK, sequence++);
  out.put_string(NFTA_TABLE_NAME, table);
  out.end_batch(sequence);
  return out.take();
}

Bytes encode_rules_dump(std::string_view table, uint32_t sequence) {
  NetfilterWriter out;
  out.begin_table(NFT_MSG_GETRULE, NLM_F_DUMP, sequence);
  out.put_string(NFTA_RULE_TABLE, table);
  return out.take();
}

Status parse_rule(ByteView message, TableRules& out) {
  nlmsghdr header{};
  if (message.size() < kHeaderSize) return data_loss("nfnetlink sent a message without a header");
  std::memcpy(&header, message.data(), sizeof header);
  if (header.nlmsg_type != netfilter_table_type(NFT_MSG_NEWRULE)) {
    return data_loss("unexpected nfnetlink message: expected a rule");
  }
  std::string chain;
  Bytes rule;
  for_each_attribute(message.subspan(kHeaderSize), [&](int type, ByteView value) {
    if (type == NFTA_RULE_CHAIN) chain = text_at(value);
    if (type == NFTA_RULE_EXPRESSIONS) rule.assign(value.begin(), value.end());
  });
  out[chain].push_back(std::move(rule));
  return ok_status();
}

Bytes encode_generation_request(uint32_t sequence) {
  NetfilterWriter out;
  out.begin_table(NFT_MSG_GETGEN, 0, sequence);
  return out.take();
}

Result<uint32_t> parse_generation(ByteView message) {
  std::optional<uint32_t> generation;
  if (message.size() >= kHeaderSize) {
    for_each_attribute(message.subspan(kHeaderSize), [&](int type, ByteView value) {
      if (type != NFTA_GEN_ID || value.size() != sizeof(uint32_t)) return;
      generation = __builtin_bswap32(count_at(value));
    });
  }
  if (generation) return *generation;
  return data_loss("the nfnetlink response has no ruleset generation");
}

}  // namespace shoal::vxlan
