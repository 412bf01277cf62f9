#include "vxlan/filter/vip_table.h"

#include <array>
#include <cstring>

#include "base/types/number.h"
#include "vxlan/filter/dnat_record.h"
#include "vxlan/filter/nft_encode.h"

namespace shoal::vxlan {
namespace {

constexpr std::string_view kRefuse = "refuse";

struct Words {
  std::string_view size, pick, backend, chain;
  uint32_t length;  // of an address
};
constexpr Words kV4{"size4", "pick4", "backend4", "ipv4-of-", 4};
constexpr Words kV6{"size6", "pick6", "backend6", "ipv6-of-", 16};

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

nft::Set pick_map(Family family, const std::set<VipChain>& chains) {
  const std::string_view name = words_of(family).pick;
  nft::Set map{.name = std::string(name), .key = {nft::kPriority}, .verdicts = true};
  for (const VipChain& chain : chains) {
    if (chain.family != family) continue;
    const std::string target = name_of(chain);
    const Bytes size = Fields().mark(chain.size).bytes();
    map.elements.push_back({name, size, {}, {target.begin(), target.end()}});
  }
  return map;
}

nft::Chain drawing_chain(const VipChain& chain) {
  const auto draw = [&](uint32_t of) {
    const nft::Key key = {nft::daddr(chain.family), nft::kRandom};
    const std::string map(words_of(chain.family).backend);
    return nft::Rule().dnat(chain.family, nft::Mapped{key, map, of});
  };
  nft::Chain out{name_of(chain), {}, {draw(chain.size)}};
  // The last may have left since the number was looked up; the first is there as long as any.
  if (chain.size > 1) out.rules.push_back(draw(1));
  return out;
}

// Returns what `chains` add to a table that exists.
nft::Table additions(const std::set<VipChain>& chains) {
  nft::Table table{kVipTableId};
  if (chains.empty()) return table;
  table.sets = {pick_map(Family::kV4, chains), pick_map(Family::kV6, chains)};
  for (const VipChain& chain : chains) table.chains.push_back(drawing_chain(chain));
  return table;
}

}  // namespace

VipSlots slots_between(const Ip& vip, const std::vector<Ip>* before,
                       const std::span<const Ip>* after) {
  VipSlots edit{.vip = vip};
  if (before != nullptr) edit.size_before = before->size();
  if (after == nullptr) return edit;
  edit.size = after->size();
  for (size_t i = 0; i < after->size(); ++i) {
    const bool same = i < edit.size_before.value_or(0) && (*before)[i] == (*after)[i];
    if (!same) edit.changed.emplace_back(i, (*after)[i]);
  }
  return edit;
}

void add_vip_changes(const VipSlots& edit, std::vector<ElementChange>& out) {
  const Words& words = words_of(edit.vip.family());
  const size_t had = edit.size_before.value_or(0);
  const auto key_of = [&](size_t slot) {
    Bytes key = bytes_of(edit.vip);
    put_count(key, static_cast<uint32_t>(slot));
    return key;
  };
  for (const auto& [slot, backend] : edit.changed) {
    if (slot < had) out.push_back({false, {words.backend, key_of(slot), {}, {}}});
    out.push_back({true, {words.backend, key_of(slot), {}, bytes_of(backend)}});
  }
  for (size_t slot = edit.size.value_or(0); slot < had; ++slot) {
    out.push_back({false, {words.backend, key_of(slot), {}, {}}});
  }
  if (edit.size_before == edit.size) return;
  if (edit.size_before) out.push_back({false, {words.size, bytes_of(edit.vip), {}, {}}});
  if (!edit.size) return;
  ElementChange size{true, {words.size, bytes_of(edit.vip), {}, {}}};
  put_count(size.element.value, static_cast<uint32_t>(*edit.size));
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

nft::Table render_vip_table(const std::set<VipChain>& chains) {
  using namespace nft;
  Table table{kVipTableId};
  std::vector<Rule> pick;
  std::vector<Rule> refuse;
  for (const Family family : {Family::kV4, Family::kV6}) {
    const Words& words = words_of(family);
    const Field vip = daddr(family);
    table.sets.push_back({std::string(words.size), {vip}, {kPriority}});
    table.sets.push_back(pick_map(family, chains));
    table.sets.push_back({std::string(words.backend), {vip, kRandom}, {vip}});
    // nft has no words for a look-up by what was looked up. So that goes through the packet's
    // priority, which queues of the namespace's own may heed, and which ends at its interface.
    const Mapped size{{vip}, std::string(words.size)};
    pick.push_back(Rule().set_from(kPriority, size).vmap(kPriority, words.pick));
    // What was led has another destination by now.
    refuse.push_back(Rule().has(kCtState, kNew).set_from(kPriority, size).go_to(kRefuse));
  }
  const Rule reset = Rule().protocol(kTcp).reject_with_reset();
  table.chains = {{"output", Hook{kNat, kOutput, kDstnat}, pick},
                  {"unled", Hook{kFilter, kOutput, 0}, refuse},
                  {"prerouting", Hook{kNat, kPrerouting, kDstnat}, pick},
                  {"forward", Hook{kFilter, kForward, 0}, refuse},
                  {std::string(kRefuse), {}, {reset, Rule().reject_port()}}};
  add_dnat_record(table);
  for (const VipChain& chain : chains) table.chains.push_back(drawing_chain(chain));
  return table;
}

std::set<VipChain> vip_chains_of(std::span<const std::string> names) {
  std::set<VipChain> out;
  for (const std::string& name : names) {
    for (const Family family : {Family::kV4, Family::kV6}) {
      const std::string_view stem = words_of(family).chain;
      if (!name.starts_with(stem)) continue;
      const uint32_t size = leading_number<uint32_t>(name.substr(stem.size())).value_or(0);
      if (size != 0) out.insert({family, size});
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
                       std::span<const ElementChange> changes) {
  if (anew) return nft::encode(nft::Transaction::replacing(render_vip_table(chains)), changes);
  return nft::encode({{}, {additions(chains)}}, changes);
}

}  // namespace shoal::vxlan
