#include "vxlan/filter/foreign_nat.h"

// It must precede the kernel's headers.
#include "vxlan/filter/foreign_table.h"
//
#include <linux/netfilter/nf_tables_compat.h>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "base/types/format.h"
#include "vxlan/filter/nft_expressions.h"

namespace shoal::vxlan::foreign {
namespace {

// The kernel needs about a second to load this many rules and elements.
constexpr size_t kMaxCopiedParts = 100'000;
// The kernel allows a NAT chain no earlier priority.
constexpr int32_t kFirstNat = -199;
// The kernel allows no deeper jumps.
constexpr int kMaxCopyDepth = 16;
// The length of an attribute has 16 bits, and an element takes at most 300 bytes.
constexpr size_t kCopiedElementsPerMessage = 200;

struct CopiedVerdict {
  int32_t code = NFT_CONTINUE;
  std::string chain;  // This is empty unless the verdict can lead to an exemption.
};

int32_t verdict_code(const Nest& data) {
  return static_cast<int32_t>(data.nest(NFTA_DATA_VERDICT).number(NFTA_VERDICT_CODE));
}

void copy_attributes(const Nest& from, std::initializer_list<uint16_t> types,
                     NetfilterWriter& out) {
  for (const uint16_t type : types) {
    const ByteView value = from.bytes(type);
    if (!value.empty()) out.put(type, value.data(), value.size());
  }
}

// The original rule has had its side effects already, so the copy leaves them out.
bool is_nat_condition(std::string_view name, const Nest& data) {
  static constexpr std::string_view kStatements[] = {"counter", "dup", "dynset",
                                                     "last",    "log", "objref"};
  if (name == "match") return data.text(NFTA_MATCH_NAME) != "comment";
  if (name == "meta") return data.has(NFTA_META_DREG);
  if (name == "ct") return data.has(NFTA_CT_DREG);
  if (name == "payload") return data.has(NFTA_PAYLOAD_DREG);
  if (name == "exthdr") return data.has(NFTA_EXTHDR_DREG);
  return !std::ranges::contains(kStatements, name);
}

// A view of a rule. With a verdict map, the last condition is the lookup in that map.
struct ListedNatRule {
  explicit ListedNatRule(ByteView expressions) {
    for_each_attribute(expressions, [&](int, ByteView each) {
      const std::string name = Nest(each).text(NFTA_EXPR_NAME);
      const Nest data = Nest(each).nest(NFTA_EXPR_DATA);
      if (name == "immediate" && data.number(NFTA_IMMEDIATE_DREG) == NFT_REG_VERDICT) {
        verdict = data.nest(NFTA_IMMEDIATE_DATA);
        return;
      }
      if (name == "lookup" && data.has(NFTA_LOOKUP_DREG) &&
          data.number(NFTA_LOOKUP_DREG) == NFT_REG_VERDICT) {
        verdict_map = data.text(NFTA_LOOKUP_SET);
      }
      const std::string target = name == "target" ? data.text(NFTA_TARGET_NAME) : "";
      masquerades = masquerades || name == "masq" || target == "MASQUERADE";
      translates =
          translates || masquerades || name == "nat" || target == "SNAT" || target == "NETMAP";
      if (translates) return;
      const uint32_t offset = data.number(NFTA_PAYLOAD_OFFSET);
      names_source = names_source || (name == "payload" && (offset == 12 || offset == 8) &&
                                      data.number(NFTA_PAYLOAD_BASE) == NFT_PAYLOAD_NETWORK_HEADER);
      if (is_nat_condition(name, data)) conditions.push_back(each);
    });
    // The arguments of a translation are constants in registers, which nothing reads in the copy.
    while (translates && !conditions.empty() &&
           Nest(conditions.back()).text(NFTA_EXPR_NAME) == "immediate") {
      conditions.pop_back();
    }
  }

  std::vector<ByteView> conditions;
  std::optional<Nest> verdict;
  std::string verdict_map;
  bool translates = false;
  bool masquerades = false;
  bool names_source = false;
};

// Extensions such as "tcp" demand the rule's protocol in an attribute that the kernel never lists.
void put_rule_protocol(const ListedNatRule& rule, TableFamily family, NetfilterWriter& out) {
  const uint32_t offset = family == TableFamily::kIp6 ? 6 : 9;
  bool is_loaded = false;
  for (const ByteView each : rule.conditions) {
    const std::string name = Nest(each).text(NFTA_EXPR_NAME);
    const Nest data = Nest(each).nest(NFTA_EXPR_DATA);
    if (is_loaded && name == "cmp" && data.number(NFTA_CMP_OP) == NFT_CMP_EQ) {
      out.nest(NFTA_RULE_COMPAT, [&] {
        out.put_number(NFTA_RULE_COMPAT_PROTO, read_at<uint8_t>(data.value(NFTA_CMP_DATA)));
        out.put_number(NFTA_RULE_COMPAT_FLAGS, 0);
      });
      return;
    }
    is_loaded =
        (name == "meta" && data.number(NFTA_META_KEY) == NFT_META_L4PROTO) ||
        (name == "payload" && data.number(NFTA_PAYLOAD_BASE) == NFT_PAYLOAD_NETWORK_HEADER &&
         data.number(NFTA_PAYLOAD_OFFSET) == offset && data.number(NFTA_PAYLOAD_LEN) == 1);
  }
}

// Writes each chain and set before the first message that refers to it.
class ExemptionWriter {
 public:
  ExemptionWriter() {
    out_.begin_batch(sequence_++);
    for (const TableId& table : kNoNatTables) {
      family_ = table.family;
      // Adding the table first makes its removal succeed when it does not exist.
      begin(NFT_MSG_NEWTABLE, NLM_F_CREATE | NLM_F_ACK);
      begin(NFT_MSG_DELTABLE, 0);
    }
  }

  // With `chosen`, the copy replaces masquerades. Without, it repeats exemptions.
  Status add(const NatChain& source, const ChosenSources* chosen = nullptr) {
    source_ = &source;
    chosen_ = chosen;
    family_ = source.family;
    chains_.clear();
    sets_.clear();
    SHOAL_TRY(copy_chain(source.name, 0));
    return ok_status();
  }

  Bytes take() {
    out_.end_batch(sequence_);
    return final_chains_.empty() ? Bytes() : out_.take();
  }

 private:
  void begin(uint16_t type, int flags = NLM_F_CREATE) {
    out_.begin_table(type, flags, sequence_++, static_cast<uint8_t>(family_));
    out_.put_string(kTableAttribute, kNoNatTable);
  }

  void begin_rule(const std::string& chain, const Bytes& expressions) {
    begin(NFT_MSG_NEWRULE, NLM_F_CREATE | NLM_F_APPEND);
    out_.put_string(NFTA_RULE_CHAIN, chain);
    out_.put(NFTA_RULE_EXPRESSIONS | NLA_F_NESTED, expressions.data(), expressions.size());
  }

  Status count_parts(size_t count) {
    parts_ += count;
    if (parts_ <= kMaxCopiedParts) return ok_status();
    return resource_exhausted(format("they have more than {} rules and elements", kMaxCopiedParts));
  }

  // Every copy ends in such a chain, so this is the first thing that is added to a table. Returns
  // whether the chain is new.
  bool begin_final_chain(const std::string& name) {
    if (!final_chains_.emplace(family_, name).second) return false;
    begin(NFT_MSG_NEWTABLE);
    begin(NFT_MSG_NEWCHAIN);
    out_.put_string(NFTA_CHAIN_NAME, name);
    return true;
  }

  bool covers(Family family) const {
    return family_ != (family == Family::kV4 ? TableFamily::kIp6 : TableFamily::kIp);
  }

  void put_own_rule(const std::string& chain, const nft::Rule& rule) {
    std::vector<nft::Set> anonymous;
    begin_rule(chain, nft::encode_expressions(rule, family_, anonymous));
  }

  // Goes to a chain that ends the copy. A packet that it does not translate is left to the
  // original.
  Result<CopiedVerdict> end_choice(bool uses_chosen) {
    const std::string name = uses_chosen ? "choose_source" : "leave_source";
    if (begin_final_chain(name)) {
      for (const auto& [family, sources] : *chosen_) {
        if (!uses_chosen || !covers(family)) continue;
        const std::string map = SHOAL_TRY(put_set(sources, 1));
        put_own_rule(name, nft::Rule().snat(family, nft::Mapped{{nft::saddr(family)}, map}));
      }
      put_own_rule(name, nft::Rule().accept());
    }
    return CopiedVerdict{NFT_GOTO, name};
  }

  // Returns the chain that translates an address to itself.
  std::string keeping_chain() {
    std::string name = source_->postrouting ? "keep_source" : "keep_destination";
    if (!begin_final_chain(name)) return name;
    for (const Family family : {Family::kV4, Family::kV6}) {
      if (!covers(family)) continue;
      nft::Rule keep;
      if (source_->postrouting) {
        keep.snat(family, nft::Copied{nft::saddr(family)});
      } else {
        keep.dnat(family, nft::Copied{nft::daddr(family)});
      }
      put_own_rule(name, keep);
    }
    return name;
  }

  // A packet that the original has translated or dropped never reaches the copy of its exemptions.
  Result<CopiedVerdict> copy_verdict(const Nest& data, int depth) {
    const int32_t code = verdict_code(data);
    const bool exempts =
        code == NF_ACCEPT || (code == NFT_RETURN && depth == 0 && source_->return_exempts);
    if (chosen_ != nullptr && (exempts || code == NF_DROP)) return end_choice(false);
    if (exempts) return CopiedVerdict{NFT_GOTO, keeping_chain()};
    if (code == NFT_JUMP || code == NFT_GOTO) {
      const std::string target = data.nest(NFTA_DATA_VERDICT).text(NFTA_VERDICT_CHAIN);
      std::string copy = SHOAL_TRY(copy_chain(target, depth + 1));
      if (!copy.empty()) return CopiedVerdict{code, std::move(copy)};
    }
    return CopiedVerdict{code == NFT_RETURN || code == NFT_GOTO ? NFT_RETURN : NFT_CONTINUE, {}};
  }

  // Returns the verdict of a rule, or the one of its map that matters most to the copy.
  Result<CopiedVerdict> strongest_verdict(const ListedNatRule& rule, int depth) {
    if (rule.translates && chosen_ != nullptr) {
      return end_choice(rule.masquerades && !rule.names_source);
    }
    if (rule.verdict) return copy_verdict(*rule.verdict, depth);
    CopiedVerdict out;
    if (rule.verdict_map.empty()) return out;
    const NatSet map = SHOAL_TRY(source_->read_set(rule.verdict_map));
    for (const Bytes& element : map.elements) {
      CopiedVerdict each = SHOAL_TRY(copy_verdict(Nest(element).nest(NFTA_SET_ELEM_DATA), depth));
      if (out.chain.empty() && each.code != NFT_CONTINUE) out = std::move(each);
    }
    return out;
  }

  // Returns the name of the copy, or an empty string if the chain exempts no packet.
  Result<std::string> copy_chain(const std::string& chain, int depth) {
    if (const auto known = chains_.find(chain); known != chains_.end()) return known->second;
    if (depth > kMaxCopyDepth) return resource_exhausted("their chains nest too deeply");
    const std::vector<Bytes> listed = SHOAL_TRY(source_->read_rules(chain));
    std::vector<ListedNatRule> rules;
    size_t needed = 0;  // The rules after the last exemption change nothing.
    for (const Bytes& each : listed) {
      ListedNatRule rule(each);
      const int32_t code = rule.verdict ? verdict_code(*rule.verdict) : NFT_CONTINUE;
      if (depth == 0 && rule.conditions.empty() && (code == NF_ACCEPT || code == NFT_RETURN)) break;
      const CopiedVerdict verdict = SHOAL_TRY(strongest_verdict(rule, depth));
      if (verdict.code != NFT_CONTINUE) rules.push_back(std::move(rule));
      if (!verdict.chain.empty()) needed = rules.size();
    }
    std::string& name = chains_[chain];
    if (needed == 0) return name;
    SHOAL_TRY(count_parts(needed));
    name = format("copy{}", ++names_);
    begin(NFT_MSG_NEWCHAIN);
    out_.put_string(NFTA_CHAIN_NAME, name);
    if (depth == 0) put_hook();
    for (const ListedNatRule& rule : std::span(rules).first(needed)) {
      SHOAL_TRY(copy_rule(rule, name, depth));
    }
    return name;
  }

  void put_hook() {
    out_.nest(NFTA_CHAIN_HOOK, [&] {
      out_.put_number(NFTA_HOOK_HOOKNUM,
                      source_->postrouting ? NF_INET_POST_ROUTING : NF_INET_PRE_ROUTING);
      const int32_t next = chosen_ != nullptr ? source_->priority : nft::kLastNat;
      out_.put_number(NFTA_HOOK_PRIORITY, static_cast<uint32_t>(std::max(next - 1, kFirstNat)));
    });
    out_.put_string(NFTA_CHAIN_TYPE, "nat");
  }

  Status copy_rule(const ListedNatRule& rule, const std::string& chain, int depth) {
    NetfilterWriter expressions;
    for (const ByteView each : rule.conditions) {
      if (Nest(each).text(NFTA_EXPR_NAME) != "lookup") {
        expressions.put(NFTA_LIST_ELEM, each.data(), each.size());
        continue;
      }
      const Nest data = Nest(each).nest(NFTA_EXPR_DATA);
      const std::string set = SHOAL_TRY(copy_set(data.text(NFTA_LOOKUP_SET), depth));
      expressions.put_expression("lookup", [&] {
        expressions.put_string(NFTA_LOOKUP_SET, set);
        copy_attributes(data, {NFTA_LOOKUP_SREG, NFTA_LOOKUP_DREG, NFTA_LOOKUP_FLAGS}, expressions);
      });
    }
    if (rule.verdict_map.empty()) {
      const CopiedVerdict verdict = SHOAL_TRY(strongest_verdict(rule, depth));
      expressions.put_expression("immediate", [&] {
        expressions.put_number(NFTA_IMMEDIATE_DREG, NFT_REG_VERDICT);
        nft::put_verdict(expressions, NFTA_IMMEDIATE_DATA, verdict.code, verdict.chain);
      });
    }
    begin_rule(chain, expressions.take());
    put_rule_protocol(rule, family_, out_);
    return ok_status();
  }

  Result<Bytes> copy_element(const Nest& element, int depth) {
    NetfilterWriter copy;
    copy_attributes(element, {NFTA_SET_ELEM_KEY, NFTA_SET_ELEM_KEY_END, NFTA_SET_ELEM_FLAGS}, copy);
    const Nest data = element.nest(NFTA_SET_ELEM_DATA);
    if (data.has(NFTA_DATA_VERDICT)) {
      const CopiedVerdict verdict = SHOAL_TRY(copy_verdict(data, depth));
      nft::put_verdict(copy, NFTA_SET_ELEM_DATA, verdict.code, verdict.chain);
    } else {
      copy_attributes(element, {NFTA_SET_ELEM_DATA}, copy);
    }
    return copy.take();
  }

  Result<std::string> copy_set(const std::string& set, int depth) {
    std::string& name = sets_[{set, depth == 0}];
    if (!name.empty()) return name;
    NatSet listed = SHOAL_TRY(source_->read_set(set));
    name = SHOAL_TRY(put_set(std::move(listed), depth));
    return name;
  }

  // The elements of the copy have no timeouts or counters.
  Result<std::string> put_set(NatSet listed, int depth) {
    constexpr uint32_t kKeptFlags =
        NFT_SET_ANONYMOUS | NFT_SET_CONSTANT | NFT_SET_INTERVAL | NFT_SET_MAP | NFT_SET_CONCAT;
    SHOAL_TRY(count_parts(listed.elements.size()));
    // The kernel expects intervals in ascending order, and one's end before the next one's start.
    std::ranges::sort(listed.elements, {}, [](const Bytes& each) {
      const bool ends = (Nest(each).number(NFTA_SET_ELEM_FLAGS) & NFT_SET_ELEM_INTERVAL_END) != 0;
      return std::pair(as_text(Nest(each).value(NFTA_SET_ELEM_KEY)), !ends);
    });
    for (Bytes& each : listed.elements) each = SHOAL_TRY(copy_element(Nest(each), depth));

    const Nest definition(listed.definition);
    const uint32_t flags = definition.number(NFTA_SET_FLAGS) & kKeptFlags;
    std::string name = format("{}set{}", (flags & NFT_SET_ANONYMOUS) != 0 ? "__" : "", ++names_);
    begin(NFT_MSG_NEWSET);
    out_.put_string(NFTA_SET_NAME, name);
    out_.put_number(NFTA_SET_ID, sequence_);  // required, and unique within the batch
    out_.put_number(NFTA_SET_FLAGS, flags);
    copy_attributes(definition,
                    {NFTA_SET_KEY_TYPE, NFTA_SET_KEY_LEN, NFTA_SET_DATA_TYPE, NFTA_SET_DATA_LEN,
                     NFTA_SET_USERDATA},
                    out_);
    out_.nest(NFTA_SET_DESC, [&] {
      copy_attributes(definition.nest(NFTA_SET_DESC), {NFTA_SET_DESC_CONCAT}, out_);
    });
    put_elements(name, listed.elements);
    return name;
  }

  void put_elements(const std::string& set, std::span<const Bytes> rest) {
    while (!rest.empty()) {
      const auto part = rest.first(std::min(rest.size(), kCopiedElementsPerMessage));
      rest = rest.subspan(part.size());
      begin(NFT_MSG_NEWSETELEM);
      out_.put_string(NFTA_SET_ELEM_LIST_SET, set);
      out_.nest(NFTA_SET_ELEM_LIST_ELEMENTS, [&] {
        for (const Bytes& each : part) out_.put(NFTA_LIST_ELEM, each.data(), each.size());
      });
    }
  }

  NetfilterWriter out_;
  uint32_t sequence_ = 1;
  uint32_t names_ = 0;
  size_t parts_ = 0;
  std::set<std::pair<TableFamily, std::string>> final_chains_;
  // These describe the current base chain. A RETURN in a map means more there than in a subchain.
  const NatChain* source_ = nullptr;
  const ChosenSources* chosen_ = nullptr;
  TableFamily family_ = TableFamily::kInet;
  std::map<std::string, std::string> chains_;
  std::map<std::pair<std::string, bool>, std::string> sets_;
};

NatChain nat_chain_in(const std::shared_ptr<Table>& table) {
  NatChain out;
  out.read_rules = [table](const std::string& chain) -> Result<std::vector<Bytes>> {
    const std::vector<Listed>* listed = table->rules(chain);
    if (listed == nullptr) return unavailable("a chain is unreadable");
    std::vector<Bytes> rules;
    for (const Listed& rule : *listed) {
      const ByteView expressions = Nest(rule.attributes).bytes(NFTA_RULE_EXPRESSIONS);
      rules.emplace_back(expressions.begin(), expressions.end());
    }
    return rules;
  };
  out.read_set = [table](const std::string& set) -> Result<NatSet> {
    Bytes definition = SHOAL_TRY(table->definition(set));
    const std::vector<Bytes>* elements = table->elements(set);
    if (elements == nullptr) return unavailable("a set is unreadable");
    return NatSet{std::move(definition), *elements};
  };
  return out;
}

}  // namespace

Result<std::vector<NatChain>> nftables_nat_chains(NetlinkSocket& socket) {
  const auto tables = SHOAL_TRY(dump_all(socket, nftables_request(NFT_MSG_GETTABLE, AF_UNSPEC)));
  const auto chains = SHOAL_TRY(dump_all(socket, nftables_request(NFT_MSG_GETCHAIN, AF_UNSPEC)));
  std::vector<NatChain> out;
  for (const Listed& table : tables) {
    const std::string name = Nest(table.attributes).text(NFTA_TABLE_NAME);
    const bool is_own = name == "shoal" || (name.starts_with("shoal-") && name != "shoal-user");
    const uint32_t flags = Nest(table.attributes).number(NFTA_TABLE_FLAGS);
    if (is_own || (flags & NFT_TABLE_F_DORMANT) != 0) continue;
    for (const Listed& listed : chains) {
      const Nest chain(listed.attributes);
      const uint32_t hook = chain.nest(NFTA_CHAIN_HOOK).number(NFTA_HOOK_HOOKNUM);
      if (listed.family != table.family || chain.text(NFTA_CHAIN_TABLE) != name ||
          chain.text(NFTA_CHAIN_TYPE) != "nat" ||
          (hook != NF_INET_PRE_ROUTING && hook != NF_INET_POST_ROUTING)) {
        continue;
      }
      NatChain& added =
          out.emplace_back(nat_chain_in(std::make_shared<Table>(socket, table.family, name)));
      added.family = static_cast<TableFamily>(table.family);
      added.postrouting = hook == NF_INET_POST_ROUTING;
      added.name = chain.text(NFTA_CHAIN_NAME);
      added.priority = static_cast<int32_t>(chain.nest(NFTA_CHAIN_HOOK).number(NFTA_HOOK_PRIORITY));
      added.return_exempts = name == "nat" && added.name == "POSTROUTING";
    }
  }
  return out;
}

ChosenSources read_chosen_sources(NetlinkSocket& socket) {
  const NatChain host =
      nat_chain_in(std::make_shared<Table>(socket, uint8_t{NFPROTO_INET}, std::string("shoal")));
  ChosenSources out;
  for (const Family family : {Family::kV4, Family::kV6}) {
    // A map exists only while a network has the option.
    Result<NatSet> map = host.read_set(family == Family::kV4 ? "source4" : "source6");
    if (map) out.emplace(family, *std::move(map));
  }
  return out;
}

Result<Bytes> encode_nat_exemptions(std::span<const NatChain> chains, const ChosenSources& chosen) {
  ExemptionWriter out;
  for (const NatChain& chain : chains) {
    SHOAL_TRY(out.add(chain));
    if (chain.postrouting && !chosen.empty()) SHOAL_TRY(out.add(chain, &chosen));
  }
  return out.take();
}

}  // namespace shoal::vxlan::foreign
