#include "vxlan/filter/nft_listing.h"

#include <algorithm>
#include <initializer_list>

#include "vxlan/filter/element_batch.h"
#include "vxlan/filter/netfilter_writer.h"
#include "vxlan/filter/nft_encode.h"

namespace shoal::vxlan::nft {
namespace {

using AttributeMap = std::map<int, Bytes>;

// Returns the attributes of these types, or all of them.
AttributeMap read_attributes(ByteView data, std::initializer_list<int> types = {}) {
  AttributeMap out;
  for_each_attribute(data, [&](int type, ByteView value) {
    if (types.size() == 0 || std::ranges::find(types, type) != types.end()) {
      out[type].assign(value.begin(), value.end());
    }
  });
  return out;
}

std::string read_name(ByteView value) {
  const std::string_view text = as_text(value);
  return std::string(text.substr(0, text.find('\0')));
}

uint32_t read_number(ByteView value) { return ByteReader(value).u32(); }

// A comment is the record of type 0 in user data. nft writes it first.
bool starts_with_comment(const Bytes& user_data) { return !user_data.empty() && user_data[0] == 0; }

// The kernel omits some attributes that are zero.
bool covers(const AttributeMap& listed, const AttributeMap& wanted) {
  return std::ranges::all_of(wanted, [&](const auto& attribute) {
    const auto found = listed.find(attribute.first);
    if (found != listed.end()) return found->second == attribute.second;
    return attribute.second == Bytes(attribute.second.size());
  });
}

void write_attributes(ByteWriter& out, const AttributeMap& attributes) {
  out.varint(attributes.size());
  for (const auto& [type, value] : attributes) {
    out.varint(static_cast<uint64_t>(type));
    out.bytes(value);
  }
}

}  // namespace

Listing Listing::of(const Table& table) {
  // The messages that add the parts of a table are also those with which the kernel lists them.
  Listing out;
  for_each_message(encode({{}, {table}}),
                   [&](const nlmsghdr&, ByteView message) { out.add(message); });
  // The kernel does not count anonymous sets.
  out.parts_ =
      static_cast<uint32_t>(table.counters.size() + out.chains_.size() + table.sets.size());
  return out;
}

void Listing::add(ByteView message) {
  constexpr size_t kHeaderBytes = sizeof(nlmsghdr) + sizeof(nfgenmsg);
  if (message.size() < kHeaderBytes) return;
  nlmsghdr header{};
  std::memcpy(&header, message.data(), sizeof header);
  const ByteView body = message.subspan(kHeaderBytes);
  AttributeMap all = read_attributes(body);
  switch (header.nlmsg_type) {
    case netfilter_table_type(NFT_MSG_NEWTABLE):
      exists_ = true;
      dormant_ = (read_number(all[NFTA_TABLE_FLAGS]) & NFT_TABLE_F_DORMANT) != 0;
      parts_ = read_number(all[NFTA_TABLE_USE]);
      has_comment_ = has_comment_ || starts_with_comment(all[NFTA_TABLE_USERDATA]);
      break;
    case netfilter_table_type(NFT_MSG_NEWCHAIN): {
      ListedChain& chain = chains_[read_name(all[NFTA_CHAIN_NAME])];
      chain.hook = read_attributes(all[NFTA_CHAIN_HOOK]);
      chain.settings = read_attributes(body, {NFTA_CHAIN_POLICY, NFTA_CHAIN_TYPE});
      has_comment_ = has_comment_ || starts_with_comment(all[NFTA_CHAIN_USERDATA]);
      break;
    }
    case netfilter_table_type(NFT_MSG_NEWRULE):
      add_rule(read_name(all[NFTA_RULE_CHAIN]), all[NFTA_RULE_EXPRESSIONS]);
      break;
    case netfilter_table_type(NFT_MSG_NEWSET): {
      ListedSet& set = sets_[read_name(all[NFTA_SET_NAME])];
      set.anonymous = (read_number(all[NFTA_SET_FLAGS]) & NFT_SET_ANONYMOUS) != 0;
      set.definition =
          read_attributes(body, {NFTA_SET_FLAGS, NFTA_SET_KEY_TYPE, NFTA_SET_KEY_LEN,
                                 NFTA_SET_DATA_TYPE, NFTA_SET_DATA_LEN, NFTA_SET_TIMEOUT});
      break;
    }
    case netfilter_table_type(NFT_MSG_NEWSETELEM): {
      ListedSet& set = sets_[read_name(all[NFTA_SET_ELEM_LIST_SET])];
      for_each_attribute(all[NFTA_SET_ELEM_LIST_ELEMENTS], [&](int, ByteView element) {
        set.elements.insert(read_attributes(element, {NFTA_SET_ELEM_KEY, NFTA_SET_ELEM_KEY_END,
                                                      NFTA_SET_ELEM_DATA, NFTA_SET_ELEM_FLAGS}));
      });
      break;
    }
    default:
      break;
  }
}

void Listing::change_element(const MapElement& element, bool added) {
  const ElementChange addition{true, element};
  Listing single;
  for_each_message(encode_element_batch("any", {&addition, 1}, 0),
                   [&](const nlmsghdr&, ByteView message) { single.add(message); });
  const std::string name(element.map);
  for (const Attributes& listed : single.sets_[name].elements) {
    if (added) {
      sets_[name].elements.insert(listed);
    } else {
      sets_[name].elements.erase(listed);
    }
  }
}

void Listing::add_rule(const std::string& chain, ByteView expressions) {
  std::vector<Expression>& rule = chains_[chain].rules.emplace_back();
  for_each_attribute(expressions, [&](int, ByteView expression) {
    AttributeMap parts = read_attributes(expression);
    rule.push_back({read_name(parts[NFTA_EXPR_NAME]), read_attributes(parts[NFTA_EXPR_DATA])});
    if (rule.back().name == "counter") rule.back().attributes.clear();
  });
}

std::vector<std::string> Listing::chain_names() const {
  std::vector<std::string> out;
  out.reserve(chains_.size());
  for (const auto& [name, chain] : chains_) out.push_back(name);
  return out;
}

std::vector<std::string> Listing::set_names(bool only_anonymous) const {
  std::vector<std::string> out;
  for (const auto& [name, set] : sets_) {
    if (set.anonymous || !only_anonymous) out.push_back(name);
  }
  return out;
}

bool Listing::chain_matches(const ListedChain& listed, const ListedChain& wanted) {
  const auto same_expression = [](const Expression& a, const Expression& b) {
    return a.name == b.name && covers(a.attributes, b.attributes);
  };
  const auto same_rule = [&](const auto& a, const auto& b) {
    return std::ranges::equal(a, b, same_expression);
  };
  return listed.settings == wanted.settings && covers(listed.hook, wanted.hook) &&
         std::ranges::equal(listed.rules, wanted.rules, same_rule);
}

bool Listing::matches(const Listing& wanted) const {
  const auto same_chain = [](const auto& a, const auto& b) {
    return a.first == b.first && chain_matches(a.second, b.second);
  };
  const auto same_set = [](const auto& a, const auto& b) {
    return a.first == b.first && covers(a.second.definition, b.second.definition) &&
           (!b.second.anonymous || a.second.elements == b.second.elements);
  };
  return exists_ && !dormant_ && parts_ == wanted.parts_ &&
         std::ranges::equal(chains_, wanted.chains_, same_chain) &&
         std::ranges::equal(sets_, wanted.sets_, same_set);
}

std::string Listing::fingerprint() const {
  if (!exists_) return {};
  ByteWriter out;
  out.u8(dormant_ ? 1 : 0);
  out.u32(parts_);
  out.varint(chains_.size());
  for (const auto& [name, chain] : chains_) {
    out.text(name);
    write_attributes(out, chain.hook);
    write_attributes(out, chain.settings);
    out.varint(chain.rules.size());
    for (const std::vector<Expression>& rule : chain.rules) {
      out.varint(rule.size());
      for (const Expression& expression : rule) {
        out.text(expression.name);
        write_attributes(out, expression.attributes);
      }
    }
  }
  for (const auto& [name, set] : sets_) {
    out.text(name);
    write_attributes(out, set.definition);
    out.varint(set.elements.size());
    for (const Attributes& element : set.elements) write_attributes(out, element);
  }
  return std::string(as_text(out.take()));
}

}  // namespace shoal::vxlan::nft
