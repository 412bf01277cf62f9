#include "worker/service/balance/space_table.h"

#include <netinet/in.h>

#include <algorithm>

#include "vxlan/filter/nft_encode.h"
#include "worker/kernel/namespace_check.h"

namespace shoal::worker {
namespace {

constexpr char kLiberal[] = "net/netfilter/nf_conntrack_tcp_be_liberal";
// Some hundred kilobytes: well below what the socket takes at once.
constexpr size_t kElementsAtOnce = 4000;
constexpr size_t kSpareChains = 256;

// `before` is null for a new VIP, and `after` for a removed one.
SpaceTable::Change change_between(const Ip& vip, const std::vector<Ip>* before,
                                  const std::span<const Ip>* after) {
  SpaceTable::Change change{vxlan::slots_between(vip, before, after), {}};
  if (before == nullptr || change.slots.empty()) return change;
  std::set<Ip> left(before->begin(), before->end());
  for (const Ip& backend : after == nullptr ? std::span<const Ip>() : *after) left.erase(backend);
  change.left.assign(left.begin(), left.end());
  return change;
}

}  // namespace

Result<SpaceTable> SpaceTable::open(const NamespaceRef& ref, const vxlan::NamespaceFd& space) {
  vxlan::NetfilterSocket socket = SHOAL_TRY(vxlan::NetfilterSocket::open(space));
  SpaceTable table(ref, std::move(socket));
  table.there_ = SHOAL_TRY(table.socket_.read_table(vxlan::kVipTableId)).exists();
  return table;
}

Result<bool> SpaceTable::has_expected_rules() {
  const vxlan::nft::Listing listing = SHOAL_TRY(socket_.read_table(vxlan::kVipTableId));
  there_ = listing.exists();
  if (!there_) return false;
  chains_ = vxlan::vip_chains_of(listing.chain_names());
  if (!listing.matches(vxlan::nft::Listing::of(vxlan::render_vip_table(chains_)))) return false;
  for (const auto& [map, family] : vxlan::kPickMaps) {
    const auto picks = socket_.list(vxlan::kVipTable, map);
    if (!picks || !vxlan::are_picks_of(*picks, family, chains_)) return false;
  }
  return true;
}

// The maps of a table with other rules are read too, because they name the backends that left.
Result<SpaceTable::Held> SpaceTable::read() {
  const bool was_known = std::exchange(known_, false);
  const uint32_t generation = SHOAL_TRY(socket_.generation());
  if (std::exchange(generation_, generation) != generation || !was_known) flows_.reset(socket_);
  const bool expected = SHOAL_TRY(has_expected_rules());
  if (!there_) return Held();
  std::vector<vxlan::MapElement> elements;
  for (const std::string_view map : vxlan::kVipMaps) {
    const auto listed = socket_.list(vxlan::kVipTable, map);
    if (!listed && listed.error().code == ErrorClass::kNotFound) return Held();
    if (!listed) return listed.error();
    elements.insert(elements.end(), listed->begin(), listed->end());
  }
  Result<Held> held = vxlan::parse_vips(elements);
  if (!held) return Held();
  if (max_chains_ == 0) max_chains_ = chains_.size() + kSpareChains;
  known_ = expected;
  return held;
}

Result<size_t> SpaceTable::make(const Vips& wanted, const std::set<Ip>& missing) {
  const Held held = SHOAL_TRY(read());
  if (!there_ && wanted.empty()) return size_t{0};
  std::vector<Change> changes;
  for (const auto& [vip, backends] : held) {
    if (!wanted.contains(vip)) changes.push_back(change_between(vip, &backends, nullptr));
  }
  for (const auto& [vip, backends] : wanted) {
    const auto before = held.find(vip);
    Change next = change_between(vip, before == held.end() ? nullptr : &before->second, &backends);
    if (!next.slots.empty()) changes.push_back(std::move(next));
  }
  if (known_ && change(changes, missing).ok()) return changes.size();
  SHOAL_TRY(write(wanted));
  forget(changes, missing);
  return std::max<size_t>(1, wanted.size());
}

Status SpaceTable::write(const Vips& wanted) {
  // This comes first, because a table that is in place is not written again for its sysctl.
  const OpenedNamespace space = SHOAL_TRY(open_namespace(space_));
  known_ = false;
  generation_ = SHOAL_TRY(socket_.generation());
  chains_.clear();
  std::vector<Change> changes;
  for (const auto& [vip, backends] : wanted) {
    changes.push_back(change_between(vip, nullptr, &backends));
  }
  SHOAL_TRY(commit(true, changes));
  flows_.reset(socket_);
  there_ = true;
  known_ = true;
  max_chains_ = chains_.size() + kSpareChains;
  return vxlan::run_in_namespace(space.fd, [] { return vxlan::write_sysctl(kLiberal, "1", true); });
}

Status SpaceTable::change(std::span<const Change> changes, const std::set<Ip>& missing) {
  if (changes.empty()) return ok_status();
  if (!known_ || chains_.size() > max_chains_) {
    known_ = false;
    return conflict("nftables table inet shoal-vip must be rewritten");
  }
  if (Status done = commit(false, changes); !done.ok()) {
    known_ = false;
    return done;
  }
  forget(changes, missing);
  return ok_status();
}

// A VIP's change is in one transaction. So is a new table, or some VIPs would be missing meanwhile.
Status SpaceTable::commit(bool anew, std::span<const Change> changes) {
  std::vector<vxlan::ElementChange> elements;
  std::set<vxlan::VipChain> chains;
  const auto send = [&]() -> Status {
    if (!anew && elements.empty()) return ok_status();
    SHOAL_TRY(socket_.commit(vxlan::encode_vip_batch(anew, chains, elements), vxlan::kVipTable));
    ++generation_;
    chains_.merge(chains);
    chains.clear();
    elements.clear();
    anew = false;
    return ok_status();
  };
  for (const Change& change : changes) {
    vxlan::add_vip_changes(change.slots, elements);
    const vxlan::VipChain chain{change.slots.vip.family(),
                                static_cast<uint32_t>(change.slots.size.value_or(0))};
    if (chain.size != 0 && !chains_.contains(chain)) chains.insert(chain);
    if (!anew && elements.size() >= kElementsAtOnce) SHOAL_TRY(send());
  }
  return send();
}

void SpaceTable::forget(std::span<const Change> changes, const std::set<Ip>& missing) {
  Left gone;
  vxlan::StaleFlows::Query query;
  for (const Change& change : changes) {
    for (const Ip& backend : change.left) {
      gone.emplace(change.slots.vip, backend);
      query.udp.insert(backend);
      if (missing.contains(backend)) {
        query.unsettled.insert(backend);
      } else {
        leaving_.emplace(change.slots.vip, backend);
      }
    }
  }
  forget(query, [&](const vxlan::LedFlow& flow) {
    return gone.contains({flow.asked, flow.answered}) &&
           (flow.protocol == IPPROTO_UDP || (!flow.settled && missing.contains(flow.answered)));
  });
}

void SpaceTable::forget(const vxlan::StaleFlows::Query& query,
                        const vxlan::StaleFlows::Condition& is_stale) {
  flows_.remove(socket_, query, is_stale, [this] { ++generation_; });
}

void SpaceTable::reset_flows(std::set<Ip> backends) {
  const vxlan::StaleFlows::Query query{.any = std::move(backends)};
  forget(query, [&](const vxlan::LedFlow& flow) { return query.any.contains(flow.answered); });
}

void SpaceTable::expire_flows() {
  vxlan::StaleFlows::Query query;
  for (const auto& [vip, backend] : left_) query.unsettled.insert(backend);
  forget(query, [this](const vxlan::LedFlow& flow) {
    return !flow.settled && left_.contains({flow.asked, flow.answered});
  });
  left_ = std::exchange(leaving_, {});
}

Result<bool> SpaceTable::was_changed() {
  return known_ ? SHOAL_TRY(socket_.generation()) != generation_ : there_;
}

Status SpaceTable::remove() {
  known_ = false;
  there_ = false;
  const auto removal = vxlan::nft::Transaction::removing(vxlan::kVipTableId);
  return socket_.commit(vxlan::nft::encode(removal), vxlan::kVipTable);
}

}  // namespace shoal::worker
