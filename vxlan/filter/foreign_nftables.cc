#include "vxlan/filter/foreign_nftables.h"

// The C library's headers come first, so that the kernel's leave out what is already defined.
#include <net/if.h>
#include <net/if_arp.h>
#include <netinet/in.h>
//
#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter/nf_tables_compat.h>
#include <linux/rtnetlink.h>

#include <algorithm>
#include <array>
#include <bit>
#include <memory>

#include "vxlan/filter/foreign_probe.h"
#include "vxlan/filter/foreign_table.h"

namespace shoal::vxlan::foreign {
namespace {

using Verdict = Effect::Verdict;

// A probe takes its client to be outside any larger set of addresses, such as a country's.
constexpr size_t kMaxClientElements = 512;

// Evaluates the expressions of one rule as the kernel does, on registers whose bytes may be
// unknown.
class RuleRun {
 public:
  RuleRun(Table& table, const SamplePacket& packet)
      : table_(table), packet_(packet), probe_(packet.probe) {}

  Effect run(ByteView expressions) {
    for_each_attribute(expressions, [&](int, ByteView each) {
      // A later condition may rule out a larger region for a probe.
      const bool failed = probe_ != nullptr ? probe_->is_ruled_out() : effect_.match == Match::kNo;
      if (!failed && effect_.verdict == Verdict::kContinue) step(Nest(each));
    });
    return effect_;
  }

 private:
  using Known = std::optional<Bytes>;
  static constexpr size_t kWord = NFT_REG32_SIZE;
  static constexpr size_t kRegisterBytes = (size_t{NFT_REG_MAX} + 1) * NFT_REG_SIZE;

  // Says which byte of a probe's addresses or port a byte of the registers holds.
  struct Origin {
    Probe::Axis axis = Probe::kAxes;
    size_t index = 0;
    uint8_t mask = 0xff;
  };

  // The kernel has two numberings for the same memory, in units of 16 and of 4 bytes.
  static size_t offset_of(uint32_t reg) {
    return reg <= NFT_REG_MAX ? size_t{reg} * NFT_REG_SIZE
                              : NFT_REG_SIZE + (size_t{reg} - NFT_REG32_00) * kWord;
  }

  template <typename Value>
  static Bytes bytes_of(const Value& value) {
    const auto* first = reinterpret_cast<const uint8_t*>(&value);
    return {first, first + sizeof value};
  }

  static Bytes name_bytes(const std::string& name) {
    Bytes out(name.begin(), name.end());
    out.resize(IFNAMSIZ);
    return out;
  }

  // An unknown value makes the following registers unknown too, because its size is unknown.
  void store(uint32_t reg, Known value) {
    if (value) value->resize((value->size() + kWord - 1) / kWord * kWord);
    const size_t first = offset_of(reg);
    for (size_t i = 0; first + i < registers_.size() && (!value || i < value->size()); ++i) {
      registers_[first + i] = value ? std::optional((*value)[i]) : std::nullopt;
      origins_[first + i] = {};
    }
  }

  Known load(uint32_t reg, size_t size) const {
    Bytes out;
    for (size_t at = offset_of(reg); out.size() < size; ++at) {
      const std::optional<uint8_t> byte = at < registers_.size() ? registers_[at] : std::nullopt;
      if (!byte) return std::nullopt;
      out.push_back(*byte);
    }
    return out;
  }

  void require(Match match) { effect_.match = both(effect_.match, settled(packet_, match)); }

  std::span<Origin> origins(uint32_t reg, size_t size) {
    const std::span<Origin> rest =
        std::span(origins_).subspan(std::min(offset_of(reg), kRegisterBytes));
    return rest.first(std::min(size, rest.size()));
  }

  // Tells the probe that the register is compared with this range. Returns false if the comparison
  // does not select ranges of its addresses and port.
  bool cut(uint32_t reg, ByteView first, ByteView last) {
    const std::span<Origin> from = origins(reg, std::min(first.size(), last.size()));
    for (size_t at = 0; at < from.size();) {
      const size_t start = at;
      if (from[start].axis == Probe::kAxes) {
        ++at;
        continue;
      }
      Bytes mask;
      while (at < from.size() && from[at].axis == from[start].axis &&
             from[at].index == at - start) {
        mask.push_back(from[at++].mask);
      }
      if (mask.empty() ||
          !probe_->cut(from[start].axis, first.subspan(start), last.subspan(start), mask)) {
        return false;
      }
    }
    return true;
  }

  Bytes ether_type() const {
    return packet_.family == Family::kV4 ? Bytes{0x08, 0x00} : Bytes{0x86, 0xdd};
  }

  Known meta(uint32_t key) const {
    const bool v4 = packet_.family == Family::kV4;
    if (key == NFT_META_IIFNAME) return name_bytes(packet_.in);
    if (key == NFT_META_OIFNAME) return name_bytes(packet_.out);
    if (key == NFT_META_IIF) return bytes_of(if_nametoindex(packet_.in.c_str()));
    if (key == NFT_META_OIF) return bytes_of(if_nametoindex(packet_.out.c_str()));
    if (key == NFT_META_NFPROTO) return bytes_of<uint8_t>(v4 ? NFPROTO_IPV4 : NFPROTO_IPV6);
    if (key == NFT_META_L4PROTO) return bytes_of(packet_.protocol);
    if (key == NFT_META_PROTOCOL) return ether_type();
    if (key == NFT_META_MARK) return bytes_of<uint32_t>(probe_ ? probe_->marks().packet : 0);
    if (key == NFT_META_PKTTYPE && probe_ != nullptr) return bytes_of<uint8_t>(0);
    if (key == NFT_META_IIFTYPE && probe_ != nullptr) return bytes_of<uint16_t>(ARPHRD_ETHER);
    return std::nullopt;
  }

  Known conntrack(uint32_t key) const {
    using State = SamplePacket::State;
    if (key == NFT_CT_STATUS) return bytes_of<uint32_t>(packet_.dnat ? uint32_t{IPS_DST_NAT} : 0);
    if (key == NFT_CT_MARK && probe_ != nullptr) return bytes_of(probe_->marks().connection);
    if (key == NFT_CT_DIRECTION && probe_ != nullptr) return bytes_of<uint8_t>(0);
    if (key != NFT_CT_STATE) return std::nullopt;
    if (packet_.state == State::kUntracked) return bytes_of<uint32_t>(NF_CT_STATE_UNTRACKED_BIT);
    return bytes_of<uint32_t>(packet_.state == State::kNew ? NF_CT_STATE_BIT(IP_CT_NEW)
                                                           : NF_CT_STATE_BIT(IP_CT_ESTABLISHED));
  }

  // The offsets are those of the TCP, UDP and ICMP headers.
  Known transport(uint32_t offset, uint32_t size) const {
    const std::optional<uint16_t> port = offset == 0 ? packet_.source_port : packet_.port;
    if ((offset == 0 || offset == 2) && size == 2 && port) return bytes_of(byte_swapped(*port));
    if (offset == 13 && size == 1 && packet_.tcp_flags) return bytes_of(*packet_.tcp_flags);
    if (offset == 0 && size == 1 && packet_.icmp_type) return bytes_of(*packet_.icmp_type);
    return std::nullopt;
  }

  // The offsets are those of the Ethernet, IPv4 and IPv6 headers.
  Known payload(uint32_t base, uint32_t offset, uint32_t size) const {
    if (base == NFT_PAYLOAD_TRANSPORT_HEADER) return transport(offset, size);
    if (base == NFT_PAYLOAD_LL_HEADER && offset == 12 && size == 2) return ether_type();
    // No rule names the MAC address of an ordinary client.
    const bool is_source_mac = base == NFT_PAYLOAD_LL_HEADER && offset == 6 && size == 6;
    if (is_source_mac && probe_ != nullptr) return Bytes(size);
    if (base != NFT_PAYLOAD_NETWORK_HEADER) return std::nullopt;
    const bool v4 = packet_.family == Family::kV4;
    if (offset == (v4 ? 9U : 6U) && size == 1) return bytes_of(packet_.protocol);
    std::optional<Ip> address;
    if (offset == (v4 ? 12U : 8U)) address = packet_.source;
    if (offset == (v4 ? 16U : 24U)) address = packet_.destination;
    if (!address || size > address->bytes().size()) return std::nullopt;
    const ByteView part = address->bytes().first(size);
    return Bytes(part.begin(), part.end());
  }

  // A probe has whole headers, because nft merges the loads of adjacent fields.
  void load_header(uint32_t reg, uint32_t base, size_t offset, size_t size) {
    const uint8_t protocol = packet_.protocol;
    const bool network = base == NFT_PAYLOAD_NETWORK_HEADER;
    Bytes header = {0x60, 0, 0, 0, 0, 40, protocol, 64};
    if (packet_.family == Family::kV4) header = {0x45, 0, 0, 60, 0, 1, 0x40, 0, 64, protocol, 0, 0};
    if (!network) header = bytes_of(byte_swapped(packet_.source_port.value_or(0)));
    std::vector<Origin> from(header.size());
    const auto append = [&](Probe::Axis axis, ByteView field) {
      header.insert(header.end(), field.begin(), field.end());
      for (size_t i = 0; i < field.size(); ++i) from.push_back({axis, i});
    };
    if (network) {
      append(Probe::kSource, packet_.source.value_or(Ip()).bytes());
      append(Probe::kDestination, packet_.destination.value_or(Ip()).bytes());
    } else {
      append(Probe::kPort, bytes_of(byte_swapped(packet_.port.value_or(0))));
      if (protocol == kSampleTcp) append(Probe::kAxes, Bytes{0, 0, 0, 1, 0, 0, 0, 0, 0xa0, 0x02});
    }
    if (offset + size > header.size()) return store(reg, std::nullopt);
    const ByteView part = ByteView(header).subspan(offset, size);
    store(reg, Bytes(part.begin(), part.end()));
    for (Origin& each : origins(reg, size)) each = from[offset++];
  }

  void apply_mask(const Nest& data) {
    const ByteView mask = data.value(NFTA_BITWISE_MASK);
    const ByteView flip = data.value(NFTA_BITWISE_XOR);
    const uint32_t target = data.number(NFTA_BITWISE_DREG);
    Known value = load(data.number(NFTA_BITWISE_SREG), mask.size());
    if (!value || mask.empty() || flip.size() != mask.size()) return store(target, std::nullopt);
    const std::span<Origin> source = origins(data.number(NFTA_BITWISE_SREG), mask.size());
    std::vector<Origin> from(source.begin(), source.end());
    for (size_t i = 0; i < mask.size(); ++i) {
      if (from[i].axis != Probe::kAxes && flip[i] != 0) return store(target, std::nullopt);
      (*value)[i] = ((*value)[i] & mask[i]) ^ flip[i];
      from[i].mask &= mask[i];
    }
    store(target, std::move(value));
    const std::span<Origin> to = origins(target, from.size());
    std::copy_n(from.begin(), to.size(), to.begin());
  }

  Match compare(uint32_t reg, uint32_t op, ByteView constant) const {
    const Known value = load(reg, constant.size());
    if (!value || constant.empty()) return Match::kMaybe;
    const int order = std::memcmp(value->data(), constant.data(), constant.size());
    if (order == 0) return match_if(op == NFT_CMP_EQ || op == NFT_CMP_LTE || op == NFT_CMP_GTE);
    if (order < 0) return match_if(op == NFT_CMP_NEQ || op == NFT_CMP_LT || op == NFT_CMP_LTE);
    return match_if(op == NFT_CMP_NEQ || op == NFT_CMP_GT || op == NFT_CMP_GTE);
  }

  // A probe differs from every constant in a value that is unknown, such as its MAC address.
  void require_comparison(uint32_t reg, uint32_t op, ByteView constant) {
    Match match = compare(reg, op, constant);
    if (probe_ == nullptr) return require(match);
    if (!cut(reg, constant, constant) || match == Match::kMaybe) {
      match = match_if(op == NFT_CMP_NEQ);
    }
    if (op == NFT_CMP_EQ) probe_->name_clients();
    require(match);
  }

  void require_range(const Nest& data) {
    const uint32_t reg = data.number(NFTA_RANGE_SREG);
    const ByteView first = data.value(NFTA_RANGE_FROM_DATA);
    const ByteView last = data.value(NFTA_RANGE_TO_DATA);
    const bool inverted = data.number(NFTA_RANGE_OP) == NFT_RANGE_NEQ;
    if (probe_ != nullptr && !cut(reg, first, last)) return require(Match::kMaybe);
    if (probe_ != nullptr && !inverted) probe_->name_clients();
    require(negated_if(inverted,
                       both(compare(reg, NFT_CMP_GTE, first), compare(reg, NFT_CMP_LTE, last))));
  }

  void decide(const Nest& data) {
    const Nest verdict = data.nest(NFTA_DATA_VERDICT);
    effect_.chain = verdict.text(NFTA_VERDICT_CHAIN);
    const auto code = static_cast<int32_t>(verdict.number(NFTA_VERDICT_CODE));
    effect_.verdict = Verdict::kAccept;
    if (code == NF_DROP && verdict.has(NFTA_VERDICT_CODE)) effect_.verdict = Verdict::kDrop;
    if (code == NFT_CONTINUE || code == NFT_BREAK) effect_.verdict = Verdict::kContinue;
    if (code == NFT_RETURN) effect_.verdict = Verdict::kReturn;
    if (code == NFT_JUMP) effect_.verdict = Verdict::kJump;
    if (code == NFT_GOTO) effect_.verdict = Verdict::kGoto;
  }

  // Returns false if the probe counts as absent from the set. `fallback` receives its element "*".
  bool cut_by_set(const std::string& set, uint32_t reg, Bytes& fallback) {
    const Table::SetInfo info = table_.info(set);
    const bool by_client =
        std::ranges::contains(origins(reg, info.key_size), Probe::kSource, &Origin::axis);
    // Such elements come and go without a notification.
    if (by_client && (info.flags & (NFT_SET_TIMEOUT | NFT_SET_EVAL)) != 0) return false;
    const std::vector<Bytes>* elements = table_.elements(set);
    if (elements == nullptr || info.key_size == 0) probe_->fail();
    if (elements == nullptr || (by_client && elements->size() > kMaxClientElements)) return false;
    return std::ranges::all_of(*elements, [&](const Bytes& each) {
      const ByteView first = Nest(each).value(NFTA_SET_ELEM_KEY);
      const ByteView last = Nest(each).value(NFTA_SET_ELEM_KEY_END);
      if ((Nest(each).number(NFTA_SET_ELEM_FLAGS) & NFT_SET_ELEM_CATCHALL) != 0) fallback = each;
      return cut(reg, first, last.empty() ? first : last);
    });
  }

  void look_up(const Nest& data) {
    const std::string set = data.text(NFTA_LOOKUP_SET);
    const uint32_t reg = data.number(NFTA_LOOKUP_SREG);
    const bool inverted = (data.number(NFTA_LOOKUP_FLAGS) & NFT_LOOKUP_F_INV) != 0;
    const Known key = load(reg, table_.info(set).key_size);
    Match found = Match::kMaybe;
    Bytes element;
    if ((probe_ == nullptr || cut_by_set(set, reg, element)) && key && !key->empty()) {
      Result<Bytes> answer = table_.element(set, *key);
      if (answer || answer.error().code == ErrorClass::kNotFound) found = match_if(answer.ok());
      if (answer) element = std::move(*answer);
      if (probe_ != nullptr && found == Match::kMaybe) probe_->fail();
    }
    if (probe_ != nullptr) {
      found = match_if(!element.empty());
      // The bounds of an interval are separate elements, and look like single addresses.
      if ((table_.info(set).flags & NFT_SET_INTERVAL) != 0) probe_->note_subnets();
      if (!inverted && !data.has(NFTA_LOOKUP_DREG)) probe_->name_clients();
    }
    require(negated_if(inverted, found));
    if (!data.has(NFTA_LOOKUP_DREG)) return;
    const uint32_t target = data.number(NFTA_LOOKUP_DREG);
    // Without an element, decide() assumes that the map accepts the packet.
    if (target == NFT_REG_VERDICT) return decide(Nest(element).nest(NFTA_SET_ELEM_DATA));
    const ByteView value = Nest(element).value(NFTA_SET_ELEM_DATA);
    store(target, value.empty() ? Known() : Bytes(value.begin(), value.end()));
  }

  void set_mark(uint32_t Probe::Marks::* mark, uint32_t reg) {
    Probe::Marks marks = probe_->marks();
    marks.*mark = read_at<uint32_t>(load(reg, sizeof(uint32_t)).value_or(Bytes()));
    probe_->set_marks(marks);
  }

  // Returns false for the expressions that a probe treats as any other packet does.
  bool probe_step(const std::string& name, const Nest& data) {
    const auto within_limit = [&](int flags) { require(match_if((data.number(flags) & 1U) == 0)); };
    if (name == "payload" && data.has(NFTA_PAYLOAD_DREG)) {
      const uint32_t base = data.number(NFTA_PAYLOAD_BASE);
      if (base != NFT_PAYLOAD_NETWORK_HEADER && base != NFT_PAYLOAD_TRANSPORT_HEADER) return false;
      load_header(data.number(NFTA_PAYLOAD_DREG), base, data.number(NFTA_PAYLOAD_OFFSET),
                  data.number(NFTA_PAYLOAD_LEN));
    } else if (name == "meta" && data.has(NFTA_META_SREG)) {
      if (data.number(NFTA_META_KEY) != NFT_META_MARK) return true;
      set_mark(&Probe::Marks::packet, data.number(NFTA_META_SREG));
    } else if (name == "ct" && data.has(NFTA_CT_SREG)) {
      if (data.number(NFTA_CT_KEY) != NFT_CT_MARK) return true;
      set_mark(&Probe::Marks::connection, data.number(NFTA_CT_SREG));
    } else if (name == "immediate" && data.number(NFTA_IMMEDIATE_DREG) != NFT_REG_VERDICT) {
      const ByteView value = data.value(NFTA_IMMEDIATE_DATA);
      store(data.number(NFTA_IMMEDIATE_DREG), Bytes(value.begin(), value.end()));
    } else if (name == "byteorder") {
      Known value = load(data.number(NFTA_BYTEORDER_SREG), data.number(NFTA_BYTEORDER_LEN));
      if (value && std::endian::native == std::endian::little) std::ranges::reverse(*value);
      store(data.number(NFTA_BYTEORDER_DREG), std::move(value));
    } else if (name == "fib") {
      // The route back to the client leaves by the interface at which it arrived.
      const bool to_host = (data.number(NFTA_FIB_FLAGS) & NFTA_FIB_F_DADDR) != 0;
      const uint32_t result = data.number(NFTA_FIB_RESULT);
      Known value = bytes_of<uint32_t>(to_host ? RTN_LOCAL : RTN_UNICAST);
      if (result == NFT_FIB_RESULT_OIFNAME) value = name_bytes(packet_.in);
      if (result == NFT_FIB_RESULT_OIF)
        value = bytes_of(std::max(1U, if_nametoindex(packet_.in.c_str())));
      if ((data.number(NFTA_FIB_FLAGS) & NFTA_FIB_F_PRESENT) != 0) value = bytes_of<uint8_t>(1);
      store(data.number(NFTA_FIB_DREG), std::move(value));
    } else if (name == "limit") {
      within_limit(NFTA_LIMIT_FLAGS);
    } else if (name == "connlimit") {
      within_limit(NFTA_CONNLIMIT_FLAGS);
    } else if (name == "quota") {
      within_limit(NFTA_QUOTA_FLAGS);
    } else if (name == "dynset") {
      if (data.has(NFTA_DYNSET_EXPR)) step(data.nest(NFTA_DYNSET_EXPR));
      for_each_attribute(data.bytes(NFTA_DYNSET_EXPRESSIONS),
                         [&](int, ByteView each) { step(Nest(each)); });
    } else {
      if (name == "target") {
        probe_target(data.text(NFTA_TARGET_NAME), data.number(NFTA_TARGET_REV),
                     data.bytes(NFTA_TARGET_INFO), *probe_);
      }
      const uint32_t object = name == "objref" ? data.number(NFTA_OBJREF_IMM_TYPE) : 0;
      return object == NFT_OBJECT_COUNTER || object == NFT_OBJECT_CT_HELPER;
    }
    return true;
  }

  void step(const Nest& expression) {
    const std::string name = expression.text(NFTA_EXPR_NAME);
    const Nest data = expression.nest(NFTA_EXPR_DATA);
    if (probe_ != nullptr && probe_step(name, data)) return;
    if (name == "meta") {
      if (!data.has(NFTA_META_DREG)) return;
      store(data.number(NFTA_META_DREG), meta(data.number(NFTA_META_KEY)));
    } else if (name == "ct") {
      if (!data.has(NFTA_CT_DREG)) return;
      store(data.number(NFTA_CT_DREG), conntrack(data.number(NFTA_CT_KEY)));
    } else if (name == "payload") {
      if (!data.has(NFTA_PAYLOAD_DREG)) return;
      store(data.number(NFTA_PAYLOAD_DREG),
            payload(data.number(NFTA_PAYLOAD_BASE), data.number(NFTA_PAYLOAD_OFFSET),
                    data.number(NFTA_PAYLOAD_LEN)));
    } else if (name == "bitwise") {
      apply_mask(data);
    } else if (name == "cmp") {
      require_comparison(data.number(NFTA_CMP_SREG), data.number(NFTA_CMP_OP),
                         data.value(NFTA_CMP_DATA));
    } else if (name == "range") {
      require_range(data);
    } else if (name == "lookup") {
      look_up(data);
    } else if (name == "immediate" && data.number(NFTA_IMMEDIATE_DREG) == NFT_REG_VERDICT) {
      decide(data.nest(NFTA_IMMEDIATE_DATA));
    } else if (name == "match") {
      require(match_extension(data.text(NFTA_MATCH_NAME), data.number(NFTA_MATCH_REV),
                              data.bytes(NFTA_MATCH_INFO), packet_));
    } else if (name == "target") {
      effect_.verdict = target_verdict(data.text(NFTA_TARGET_NAME));
      effect_.rejects = effect_.verdict == Verdict::kDrop;
    } else if (name == "reject") {
      effect_.verdict = Verdict::kDrop;
      effect_.rejects = true;
    } else if (name == "queue") {
      effect_.verdict = Verdict::kAccept;
    } else if (name != "counter" && name != "log") {
      // Any other expression may end the rule or write a register.
      registers_ = {};
      require(Match::kMaybe);
    }
  }

  Table& table_;
  const SamplePacket& packet_;
  Probe* const probe_;  // null for a plain sample packet
  std::array<std::optional<uint8_t>, kRegisterBytes> registers_{};
  std::array<Origin, kRegisterBytes> origins_{};
  Effect effect_;
};

Fate fate_in(Table& table, const std::string& base, bool drops, const SamplePacket& packet,
             Culprit* culprit) {
  const ChainEffects effects = [&](const std::string& chain, const VisitEffect& visit) {
    const std::vector<Listed>* rules = table.rules(chain);
    if (rules == nullptr) {
      if (packet.probe != nullptr) packet.probe->fail();
      visit({Match::kMaybe, Verdict::kAccept, {}});
      return;
    }
    for (const Listed& rule : *rules) {
      const auto evaluate = [&] {
        const Nest attributes(rule.attributes);
        Effect out = RuleRun(table, packet).run(attributes.bytes(NFTA_RULE_EXPRESSIONS));
        out.handle = __builtin_bswap64(read_at<uint64_t>(attributes.bytes(NFTA_RULE_HANDLE)));
        return out;
      };
      if (!visit_rule(packet, &rule, evaluate, visit)) return;
    }
  };
  return walk(effects, base, drops, culprit, packet.probe != nullptr);
}

void add_chains_of(NetlinkSocket& socket, uint8_t family, ForeignDrop about,
                   const std::vector<Listed>& chains, std::vector<BaseChain>& out) {
  std::vector<Nest> own;
  for (const Listed& listed : chains) {
    const Nest chain(listed.attributes);
    if (listed.family != family || chain.text(NFTA_CHAIN_TABLE) != about.table) continue;
    const std::string name = chain.text(NFTA_CHAIN_NAME);
    about.has_ufw = about.has_ufw || name == "ufw-user-forward" || name == "ufw6-user-forward";
    about.has_docker = about.has_docker || name == "DOCKER-USER";
    const std::string type = chain.text(NFTA_CHAIN_TYPE);
    if (type == "filter" || type == "route") own.push_back(chain);
  }
  const auto table = std::make_shared<Table>(socket, family, about.table);
  for (const Nest& chain : own) {
    const Nest attachment = chain.nest(NFTA_CHAIN_HOOK);
    const ChainHook hook = hook_of(family, attachment.number(NFTA_HOOK_HOOKNUM));
    about.chain = chain.text(NFTA_CHAIN_NAME);
    about.input = hook == ChainHook::kInput;
    const bool drops = chain.has(NFTA_CHAIN_POLICY) && chain.number(NFTA_CHAIN_POLICY) == NF_DROP;
    const auto fate = [table, name = about.chain, drops](const SamplePacket& packet,
                                                         Culprit* culprit) {
      return fate_in(*table, name, drops, packet, culprit);
    };
    out.push_back({about, fate, hook, static_cast<int32_t>(attachment.number(NFTA_HOOK_PRIORITY)),
                   devices_of(attachment)});
  }
}

}  // namespace

Result<std::vector<BaseChain>> nftables_chains(NetlinkSocket& socket) {
  const std::map<uint8_t, std::string> families = {{NFPROTO_INET, "inet"},
                                                   {NFPROTO_IPV4, "ip"},
                                                   {NFPROTO_IPV6, "ip6"},
                                                   {NFPROTO_BRIDGE, "bridge"},
                                                   {NFPROTO_NETDEV, "netdev"}};
  const auto tables = SHOAL_TRY(dump_all(socket, nftables_request(NFT_MSG_GETTABLE, AF_UNSPEC)));
  const auto chains = SHOAL_TRY(dump_all(socket, nftables_request(NFT_MSG_GETCHAIN, AF_UNSPEC)));
  std::vector<BaseChain> out;
  for (const Listed& listed : tables) {
    const Nest table(listed.attributes);
    const std::string name = table.text(NFTA_TABLE_NAME);
    const auto family = families.find(listed.family);
    const bool dormant = (table.number(NFTA_TABLE_FLAGS) & NFT_TABLE_F_DORMANT) != 0;
    if (family == families.end() || dormant) continue;
    add_chains_of(socket, listed.family, {.family = family->second, .table = name}, chains, out);
  }
  return out;
}

}  // namespace shoal::vxlan::foreign
