#include "vxlan/filter/foreign_legacy.h"

// The C library's headers come first, so that the kernel's leave out what is already defined.
#include <netinet/in.h>
#include <sys/socket.h>
//
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables_compat.h>
#include <linux/netfilter_ipv4/ip_tables.h>
#include <linux/netfilter_ipv6/ip6_tables.h>

#include <array>
#include <cerrno>
#include <memory>
#include <utility>

#include "base/runtime/files.h"
#include "base/runtime/unique_fd.h"
#include "base/types/number.h"
#include "vxlan/filter/foreign_probe.h"
#include "vxlan/filter/netfilter_writer.h"
#include "vxlan/filter/nft_expressions.h"
#include "vxlan/netlink/errno_error.h"

namespace shoal::vxlan::foreign {
namespace {

using Verdict = Effect::Verdict;

constexpr size_t kNamesSize = 4096;  // There are at most five tables.

struct V4 {
  using Info = ipt_getinfo;
  using Entries = ipt_get_entries;
  using Entry = ipt_entry;
  static constexpr int kFamily = AF_INET, kLevel = SOL_IP, kGoto = IPT_F_GOTO;
  static constexpr int kInfo = IPT_SO_GET_INFO, kEntries = IPT_SO_GET_ENTRIES;
  static constexpr const char* kName = "ip";
  static constexpr TableFamily kTableFamily = TableFamily::kIp;
  static constexpr uint32_t kSourceOffset = 12;
  static const ipt_ip& header(const Entry& entry) { return entry.ip; }
};

struct V6 {
  using Info = ip6t_getinfo;
  using Entries = ip6t_get_entries;
  using Entry = ip6t_entry;
  static constexpr int kFamily = AF_INET6, kLevel = SOL_IPV6, kGoto = IP6T_F_GOTO;
  static constexpr int kInfo = IP6T_SO_GET_INFO, kEntries = IP6T_SO_GET_ENTRIES;
  static constexpr const char* kName = "ip6";
  static constexpr TableFamily kTableFamily = TableFamily::kIp6;
  static constexpr uint32_t kSourceOffset = 8;
  static const ip6t_ip6& header(const Entry& entry) { return entry.ipv6; }
};

// The header of a match or target: the user-space view of xt_entry_match and xt_entry_target.
struct Extension {
  uint16_t size;
  char name[XT_EXTENSION_MAXNAMELEN];
  uint8_t revision;

  std::string_view text() const { return {name, strnlen(name, sizeof name)}; }
};
static_assert(sizeof(Extension) == sizeof(xt_entry_match));

template <typename Field, typename Mask>
Match match_masked(const std::optional<Bytes>& value, const Field& field, const Mask& mask) {
  const auto* wanted = reinterpret_cast<const uint8_t*>(&field);
  const auto* bits = reinterpret_cast<const uint8_t*>(&mask);
  for (size_t i = 0; i < sizeof field; ++i) {
    if (bits[i] == 0) continue;
    if (!value) return Match::kMaybe;
    const uint8_t byte = i < value->size() ? (*value)[i] : 0;
    if (((byte ^ wanted[i]) & bits[i]) != 0) return Match::kNo;
  }
  return Match::kYes;
}

// Returns false if a probe cannot take the comparison for a range.
template <typename Address>
bool cut_masked(Probe& probe, Probe::Axis axis, const Address& address, const Address& mask) {
  const ByteView wanted(reinterpret_cast<const uint8_t*>(&address), sizeof address);
  const ByteView bits(reinterpret_cast<const uint8_t*>(&mask), sizeof mask);
  if (std::ranges::all_of(bits, [](uint8_t each) { return each == 0; })) return true;
  return probe.cut(axis, wanted, wanted, bits);
}

// IPv4 and IPv6 use the same bits for these inversions.
template <typename Header>
Match match_header(const Header& header, const SamplePacket& packet) {
  const auto name = [](const std::string& text) { return Bytes(text.begin(), text.end()); };
  const auto address = [](const std::optional<Ip>& ip) -> std::optional<Bytes> {
    if (!ip) return std::nullopt;
    return Bytes(ip->bytes().begin(), ip->bytes().end());
  };
  const std::pair<int, Match> parts[] = {
      {IPT_INV_VIA_IN, match_masked(name(packet.in), header.iniface, header.iniface_mask)},
      {IPT_INV_VIA_OUT, match_masked(name(packet.out), header.outiface, header.outiface_mask)},
      {IPT_INV_SRCIP, match_masked(address(packet.source), header.src, header.smsk)},
      {IPT_INV_DSTIP, match_masked(address(packet.destination), header.dst, header.dmsk)},
      {XT_INV_PROTO, match_if(header.proto == 0 || header.proto == packet.protocol)}};
  Match out = Match::kYes;
  for (const auto& [bit, match] : parts) {
    const bool inverted = (header.invflags & bit) != 0;
    bool is_range = true;
    if (packet.probe != nullptr && bit == IPT_INV_DSTIP) {
      is_range = cut_masked(*packet.probe, Probe::kDestination, header.dst, header.dmsk);
    } else if (packet.probe != nullptr && bit == IPT_INV_SRCIP) {
      is_range = cut_masked(*packet.probe, Probe::kSource, header.src, header.smsk);
      if (!inverted) packet.probe->name_clients();
    }
    out = both(out, settled(packet, is_range ? negated_if(inverted, match) : Match::kMaybe));
  }
  const bool fragments = packet.family == Family::kV4 && (header.flags & IPT_F_FRAG) != 0;
  const bool unfragmented = (header.invflags & IPT_INV_FRAG) != 0 && packet.probe != nullptr;
  return fragments && !unfragmented ? both(out, settled(packet, Match::kMaybe)) : out;
}

// `rule` is one whole entry. A chain's name is the offset of its first entry.
template <typename V>
Effect effect_of(ByteView rule, size_t next, const SamplePacket& packet) {
  const auto entry = read_at<typename V::Entry>(rule);
  Effect out{match_header(V::header(entry), packet)};
  for (size_t at = sizeof entry; at < entry.target_offset;) {
    const auto match = read_at<Extension>(rule, at);
    if (match.size < sizeof match || at + match.size > rule.size()) break;
    const ByteView info = rule.subspan(at + sizeof match, match.size - sizeof match);
    const Match matched = match_extension(match.text(), match.revision, info, packet);
    out.match = both(out.match, settled(packet, matched));
    at += match.size;
  }
  const auto target = read_at<Extension>(rule, entry.target_offset);
  const int code = read_at<int>(rule, entry.target_offset + sizeof target);
  if (!target.text().empty()) {
    out.verdict = target_verdict(target.text());
    out.rejects = out.verdict == Verdict::kDrop;
    if (packet.probe != nullptr) {
      const ByteView info =
          rule.subspan(std::min(rule.size(), entry.target_offset + sizeof target));
      probe_target(target.text(), target.revision, info, *packet.probe);
    }
  } else if (code == XT_RETURN) {
    out.verdict = Verdict::kReturn;
  } else if (code < 0) {
    out.verdict = code == -NF_DROP - 1 ? Verdict::kDrop : Verdict::kAccept;
  } else if (static_cast<size_t>(code) != next) {
    out.verdict = (V::header(entry).flags & V::kGoto) != 0 ? Verdict::kGoto : Verdict::kJump;
    out.chain = std::to_string(code);
  }
  return out;
}

// A chain is named by the offset of its first entry.
size_t offset_of_chain(const std::string& chain) { return parse_number<size_t>(chain).value(); }

// `policy` is the offset of the base chain's last entry, which holds its policy.
template <typename V>
Fate fate_in(ByteView entries, size_t first, size_t policy, const SamplePacket& packet,
             Culprit* culprit) {
  const ChainEffects effects = [&](const std::string& chain, const VisitEffect& visit) {
    for (size_t at = offset_of_chain(chain); at != policy;) {
      const size_t size = read_at<typename V::Entry>(entries, at).next_offset;
      if (size == 0 || at + size > entries.size()) break;
      const auto evaluate = [&] {
        return effect_of<V>(entries.subspan(at, size), at + size, packet);
      };
      // Every other chain ends with an unconditional RETURN, at which `visit` stops.
      if (!visit_rule(packet, &entries[at], evaluate, visit)) break;
      at += size;
    }
  };
  const size_t target = policy + read_at<typename V::Entry>(entries, policy).target_offset;
  return walk(effects, std::to_string(first),
              read_at<int>(entries, target + sizeof(Extension)) == -NF_DROP - 1, culprit,
              packet.probe != nullptr);
}

// The entry before a user's chain ends with the chain's name.
std::string user_chain_at(ByteView entries, size_t offset) {
  constexpr size_t kNameSize = XT_ALIGN(sizeof(xt_error_target)) - sizeof(Extension);
  const auto name = read_at<std::array<char, kNameSize>>(entries, offset - kNameSize);
  return {name.data(), strnlen(name.data(), name.size())};
}

template <typename V>
Result<std::shared_ptr<Bytes>> read_entries(const std::string& table, typename V::Info& info) {
  const UniqueFd fd(socket(V::kFamily, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_RAW));
  table.copy(info.name, sizeof info.name - 1);
  socklen_t size = sizeof info;
  if (!fd.valid() || getsockopt(fd.get(), V::kLevel, V::kInfo, &info, &size) != 0) {
    return errno_error(errno, "query the iptables-legacy " + table + " table");
  }
  typename V::Entries request{};
  table.copy(request.name, sizeof request.name - 1);
  request.size = info.size;
  auto entries = std::make_shared<Bytes>(sizeof request + info.size);
  std::memcpy(entries->data(), &request, sizeof request);
  size = static_cast<socklen_t>(entries->size());
  if (getsockopt(fd.get(), V::kLevel, V::kEntries, entries->data(), &size) != 0) {
    return errno_error(errno, "list iptables-legacy rules");
  }
  entries->erase(entries->begin(), entries->begin() + sizeof request);
  return entries;
}

template <typename V>
Result<std::vector<BaseChain>> read_chains(const std::string& table) {
  typename V::Info info{};
  const std::shared_ptr<Bytes> entries = SHOAL_TRY(read_entries<V>(table, info));
  // The table stores the name of each chain as text.
  const std::string_view text(reinterpret_cast<const char*>(entries->data()), entries->size());
  ForeignDrop about{.family = V::kName, .table = table, .legacy = true};
  about.has_ufw =
      text.find("ufw-user-forward") != text.npos || text.find("ufw6-user-forward") != text.npos;
  about.has_docker = text.find("DOCKER-USER") != text.npos;
  std::vector<BaseChain> out;
  constexpr const char* kChains[] = {"PREROUTING", "INPUT", "FORWARD", "OUTPUT", "POSTROUTING"};
  const int32_t priority = table == "raw"      ? NF_IP_PRI_RAW
                           : table == "mangle" ? NF_IP_PRI_MANGLE
                                               : NF_IP_PRI_FILTER;
  for (unsigned hook = 0; hook < std::size(kChains); ++hook) {
    if ((info.valid_hooks & (1U << hook)) == 0) continue;
    about.input = hook == NF_INET_LOCAL_IN;
    about.chain = kChains[hook];
    const auto fate = [entries, name = about.chain, first = info.hook_entry[hook],
                       policy = info.underflow[hook]](const SamplePacket& packet,
                                                      Culprit* culprit) {
      const Fate result = fate_in<V>(*entries, first, policy, packet, culprit);
      if (culprit == nullptr) return result;
      if (Culprit& rule = *culprit; rule && !rule->chain.empty()) {
        const size_t offset = offset_of_chain(rule->chain);
        rule->chain = offset == first ? name : user_chain_at(*entries, offset);
        if (!rule->entry.empty()) {
          rule->entry = user_chain_at(*entries, offset_of_chain(rule->entry));
        }
      }
      return result;
    };
    out.push_back({about, fate, static_cast<ChainHook>(hook), priority});
  }
  return out;
}

template <typename Field>
ByteView view_of(const Field& field) {
  return {reinterpret_cast<const uint8_t*>(&field), sizeof field};
}

void put_comparison(ByteView value, bool inverted, NetfilterWriter& out) {
  out.put_expression("cmp", [&] {
    out.put_number(NFTA_CMP_SREG, NFT_REG_1);
    out.put_number(NFTA_CMP_OP, inverted ? NFT_CMP_NEQ : NFT_CMP_EQ);
    out.put_data(NFTA_CMP_DATA, value);
  });
}

// Writes nothing for an empty value.
void put_meta_match(uint32_t key, ByteView value, bool inverted, NetfilterWriter& out) {
  if (value.empty()) return;
  out.put_expression("meta", [&] {
    out.put_number(NFTA_META_KEY, key);
    out.put_number(NFTA_META_DREG, NFT_REG_1);
  });
  put_comparison(value, inverted, out);
}

void put_address_match(uint32_t offset, ByteView address, ByteView mask, bool inverted,
                       NetfilterWriter& out) {
  const Bytes zero(mask.size());
  if (std::ranges::equal(mask, zero)) return;
  const auto size = static_cast<uint32_t>(mask.size());
  out.put_expression("payload", [&] {
    out.put_number(NFTA_PAYLOAD_DREG, NFT_REG_1);
    out.put_number(NFTA_PAYLOAD_BASE, NFT_PAYLOAD_NETWORK_HEADER);
    out.put_number(NFTA_PAYLOAD_OFFSET, offset);
    out.put_number(NFTA_PAYLOAD_LEN, size);
  });
  out.put_expression("bitwise", [&] {
    out.put_number(NFTA_BITWISE_SREG, NFT_REG_1);
    out.put_number(NFTA_BITWISE_DREG, NFT_REG_1);
    out.put_number(NFTA_BITWISE_LEN, size);
    out.put_data(NFTA_BITWISE_MASK, mask);
    out.put_data(NFTA_BITWISE_XOR, zero);
  });
  put_comparison(address, inverted, out);
}

// Returns the nftables expressions for an entry that has a verdict or translates the source.
template <typename V>
Bytes expressions_of(ByteView rule, size_t next) {
  const auto entry = read_at<typename V::Entry>(rule);
  const auto& header = V::header(entry);
  const auto inverted = [&](int bit) { return (header.invflags & bit) != 0; };
  const auto target = read_at<Extension>(rule, entry.target_offset);
  const int code = read_at<int>(rule, entry.target_offset + sizeof target);
  // Connection tracking has reassembled the packet, so a rule for fragments never matches.
  const bool for_fragments = V::kFamily == AF_INET && (header.flags & IPT_F_FRAG) != 0;
  const std::string action(target.text());
  const bool translates = action == "MASQUERADE" || action == "SNAT" || action == "NETMAP";
  if (!translates && (!action.empty() || std::cmp_equal(code, next))) return {};
  if (for_fragments && !inverted(IPT_INV_FRAG)) return {};

  NetfilterWriter out;
  const auto link = [](ByteView name, ByteView mask) {
    return name.first(static_cast<size_t>(std::ranges::count(mask, 0xff)));
  };
  put_meta_match(NFT_META_IIFNAME, link(view_of(header.iniface), view_of(header.iniface_mask)),
                 inverted(IPT_INV_VIA_IN), out);
  put_meta_match(NFT_META_OIFNAME, link(view_of(header.outiface), view_of(header.outiface_mask)),
                 inverted(IPT_INV_VIA_OUT), out);
  const auto protocol = static_cast<uint8_t>(header.proto);
  if (protocol != 0) {
    put_meta_match(NFT_META_L4PROTO, view_of(protocol), inverted(XT_INV_PROTO), out);
  }
  put_address_match(V::kSourceOffset, view_of(header.src), view_of(header.smsk),
                    inverted(IPT_INV_SRCIP), out);
  put_address_match(V::kSourceOffset + uint32_t{sizeof header.src}, view_of(header.dst),
                    view_of(header.dmsk), inverted(IPT_INV_DSTIP), out);
  for (size_t at = sizeof entry; at < entry.target_offset;) {
    const auto match = read_at<Extension>(rule, at);
    if (match.size < sizeof match || at + match.size > rule.size()) return {};
    out.put_expression("match", [&] {
      out.put_string(NFTA_MATCH_NAME, match.text());
      out.put_number(NFTA_MATCH_REV, match.revision);
      out.put(NFTA_MATCH_INFO, rule.data() + at + sizeof match, match.size - sizeof match);
    });
    at += match.size;
  }
  if (translates) {
    out.put_expression("target", [&] { out.put_string(NFTA_TARGET_NAME, action); });
    return out.take();
  }
  int verdict = (header.flags & V::kGoto) != 0 ? NFT_GOTO : NFT_JUMP;
  if (code < 0) verdict = code == XT_RETURN ? NFT_RETURN : -code - 1;
  out.put_expression("immediate", [&] {
    out.put_number(NFTA_IMMEDIATE_DREG, NFT_REG_VERDICT);
    nft::put_verdict(out, NFTA_IMMEDIATE_DATA, verdict, code < 0 ? "" : std::to_string(code));
  });
  return out.take();
}

// A base chain ends at its policy, and any other at the entry that names the next chain.
template <typename V>
std::vector<Bytes> nat_rules_at(ByteView entries, size_t at, size_t policy) {
  std::vector<Bytes> out;
  while (at != policy) {
    const auto entry = read_at<typename V::Entry>(entries, at);
    const size_t next = at + entry.next_offset;
    if (next == at || next > entries.size()) break;
    if (read_at<Extension>(entries, at + entry.target_offset).text() == XT_ERROR_TARGET) break;
    out.push_back(expressions_of<V>(entries.subspan(at, entry.next_offset), next));
    at = next;
  }
  return out;
}

template <typename V>
Result<std::vector<NatChain>> read_nat_chains() {
  typename V::Info info{};
  const std::shared_ptr<Bytes> entries = SHOAL_TRY(read_entries<V>("nat", info));
  std::vector<NatChain> out;
  for (const nf_inet_hooks hook : {NF_INET_PRE_ROUTING, NF_INET_POST_ROUTING}) {
    const auto read_rules = [entries, policy = info.underflow[hook]](
                                const std::string& chain) -> Result<std::vector<Bytes>> {
      return nat_rules_at<V>(*entries, offset_of_chain(chain), policy);
    };
    out.push_back({.family = V::kTableFamily,
                   .postrouting = hook == NF_INET_POST_ROUTING,
                   .return_exempts = hook == NF_INET_POST_ROUTING,
                   .name = std::to_string(info.hook_entry[hook]),
                   .read_rules = read_rules});
  }
  return out;
}

}  // namespace

bool has_legacy_table(Family family, const std::string& table) {
  const Result<std::string> names =
      read_file(family == Family::kV4 ? "/proc/thread-self/net/ip_tables_names"
                                      : "/proc/thread-self/net/ip6_tables_names",
                kNamesSize);
  return names && names->find(table) != std::string::npos;
}

Result<std::vector<BaseChain>> legacy_chains(Family family, const std::string& table) {
  if (!has_legacy_table(family, table)) return std::vector<BaseChain>();
  return family == Family::kV4 ? read_chains<V4>(table) : read_chains<V6>(table);
}

Result<std::vector<NatChain>> legacy_nat_chains(Family family) {
  if (!has_legacy_table(family, "nat")) return std::vector<NatChain>();
  return family == Family::kV4 ? read_nat_chains<V4>() : read_nat_chains<V6>();
}

}  // namespace shoal::vxlan::foreign
