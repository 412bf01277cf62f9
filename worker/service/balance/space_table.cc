#include "worker/service/balance/space_table.h"

#include <netinet/in.h>

#include <algorithm>

#include "base/runtime/log.h"
#include "vxlan/filter/nft_encode.h"
#include "worker/kernel/namespace_check.h"

namespace shoal::worker {
namespace {

constexpr char kComponent[] = "balancer";
constexpr char kLiberal[] = "net/netfilter/nf_conntrack_tcp_be_liberal";
// Some hundred kilobytes: well below what the socket takes at once.
constexpr size_t kElementsAtOnce = 4000;
constexpr size_t kSpareChains = 256;

bool is_same_set(std::vector<Ip> a, std::vector<Ip> b) {
  if (a.size() != b.size()) return false;
  std::sort(a.begin(), a.end());
  std::sort(b.begin(), b.end());
  return a == b;
}

}  // namespace

Result<SpaceTable> SpaceTable::open(const NamespaceRef& ref, const vxlan::NamespaceFd& space) {
  vxlan::NetfilterSocket socket = SHOAL_TRY(vxlan::NetfilterSocket::open(space));
  SpaceTable table(ref, std::move(socket));
  SHOAL_TRY(table.read());
  return table;
}

Status SpaceTable::read() {
  known_ = false;
  held_.clear();
  generation_ = SHOAL_TRY(socket_.generation());
  const vxlan::nft::Listing listing = SHOAL_TRY(socket_.read_table(vxlan::kVipTableId));
  std::vector<vxlan::MapElement> elements;
  for (const std::string_view map : vxlan::kVipMaps) {
    auto listed = socket_.list(vxlan::kVipTable, map);
    there_ = listed.ok() || listed.error().code != ErrorClass::kNotFound;
    if (!there_) return ok_status();
    if (!listed) return listed.error();
    elements.insert(elements.end(), listed->begin(), listed->end());
  }
  chains_ = vxlan::vip_chains_of(listing.chain_names());
  const auto wanted = vxlan::nft::Listing::of(vxlan::render_vip_table(chains_));
  if (!listing.matches(wanted)) return ok_status();
  for (const auto& [map, family] : vxlan::kPickMaps) {
    const auto picks = socket_.list(vxlan::kVipTable, map);
    if (!picks || !vxlan::are_picks_of(*picks, family, chains_)) return ok_status();
  }
  auto vips = vxlan::parse_vips(elements);
  if (!vips) return ok_status();
  for (auto& [vip, backends] : *vips) {
    held_.emplace(vip, std::make_shared<const std::vector<Ip>>(std::move(backends)));
  }
  most_chains_ = chains_.size() + kSpareChains;
  known_ = true;
  return ok_status();
}

Result<size_t> SpaceTable::make(const Vips& wanted) {
  if (!there_ && wanted.empty()) return size_t{0};
  std::vector<Change> changes;
  if (known_) {
    for (const auto& [vip, backends] : held_) {
      if (!wanted.contains(vip)) changes.push_back({vip, nullptr, {}});
    }
    for (const auto& [vip, backends] : wanted) {
      const auto held = held_.find(vip);
      if (held != held_.end() && is_same_set(*held->second, *backends)) continue;
      changes.push_back({vip, backends, {}});
    }
    if (change(changes).ok()) return changes.size();
  }
  SHOAL_TRY(write(wanted));
  return std::max<size_t>(1, wanted.size());
}

Status SpaceTable::write(const Vips& wanted) {
  // This comes first, because a table that is in place is not written again for its sysctl.
  const OpenedNamespace space = SHOAL_TRY(open_namespace(space_));
  known_ = false;
  generation_ = SHOAL_TRY(socket_.generation());
  held_.clear();
  chains_.clear();
  std::vector<Change> changes;
  for (const auto& [vip, backends] : wanted) changes.push_back({vip, backends, {}});
  SHOAL_TRY(commit(true, changes));
  there_ = true;
  known_ = true;
  most_chains_ = chains_.size() + kSpareChains;
  return vxlan::run_in_namespace(space.fd, [] { return vxlan::write_sysctl(kLiberal, "1", true); });
}

Status SpaceTable::change(std::span<const Change> changes) {
  if (changes.empty()) return ok_status();
  if (!known_ || chains_.size() > most_chains_) {
    known_ = false;
    return conflict("nftables table inet shoal-vip must be rewritten");
  }
  std::vector<Backends> before;
  for (const Change& change : changes) {
    const auto held = held_.find(change.vip);
    before.push_back(held == held_.end() ? nullptr : held->second);
  }
  if (Status done = commit(false, changes); !done.ok()) {
    known_ = false;
    return done;
  }
  forget(changes, before);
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
    const auto held = held_.find(change.vip);
    vxlan::add_vip_changes(change.vip, held == held_.end() ? nullptr : held->second.get(),
                           change.backends.get(), elements);
    if (change.backends && !change.backends->empty()) {
      const vxlan::VipChain chain{change.vip.family(),
                                  static_cast<uint32_t>(change.backends->size())};
      if (!chains_.contains(chain)) chains.insert(chain);
    }
    if (change.backends) {
      held_.insert_or_assign(change.vip, change.backends);
    } else if (held != held_.end()) {
      held_.erase(held);
    }
    if (!anew && elements.size() >= kElementsAtOnce) SHOAL_TRY(send());
  }
  return send();
}

void SpaceTable::forget(std::span<const Change> changes, std::span<const Backends> before) {
  Left gone;
  Left missing;
  for (size_t i = 0; i < changes.size(); ++i) {
    if (!before[i]) continue;
    const Change& change = changes[i];
    const auto has = [](const std::vector<Ip>& all, const Ip& ip) {
      return std::find(all.begin(), all.end(), ip) != all.end();
    };
    for (const Ip& ip : *before[i]) {
      if (change.backends && has(*change.backends, ip)) continue;
      gone.emplace(change.vip, ip);
      (has(change.missing, ip) ? missing : leaving_).emplace(change.vip, ip);
    }
  }
  forget(gone, [&](const vxlan::LedFlow& flow) {
    return flow.protocol == IPPROTO_UDP ||
           (!flow.settled && missing.contains({flow.asked, flow.answered}));
  });
}

void SpaceTable::forget(const Left& left,
                        const std::function<bool(const vxlan::LedFlow&)>& condition) {
  if (left.empty()) return;
  forget_if([&](const vxlan::LedFlow& flow) {
    return left.contains({flow.asked, flow.answered}) && condition(flow);
  });
}

void SpaceTable::reset_flows(const std::set<Ip>& backends) {
  forget_if(
      [&](const vxlan::LedFlow& flow) { return flow.led && backends.contains(flow.answered); });
}

// A flow that is not forgotten is as one that met a lost packet: nothing else depends on it.
void SpaceTable::forget_if(const std::function<bool(const vxlan::LedFlow&)>& condition) {
  const auto flows = socket_.led_flows();
  Status done = flows ? ok_status() : Status(flows.error());
  for (const vxlan::LedFlow& flow : flows ? *flows : std::vector<vxlan::LedFlow>()) {
    if (!condition(flow)) continue;
    if (Status forgotten = socket_.forget(flow); !forgotten.ok()) done = std::move(forgotten);
  }
  if (!done.ok()) {
    log::warn(kComponent, "cannot delete stale conntrack entries error={}", done.error().message);
  }
}

void SpaceTable::expire_flows() {
  forget(left_, [](const vxlan::LedFlow& flow) { return !flow.settled; });
  left_ = std::exchange(leaving_, {});
}

Result<bool> SpaceTable::look() {
  if (known_ && SHOAL_TRY(socket_.generation()) == generation_) return false;
  if (!known_ && !there_) return false;
  const bool was_known = known_;
  const Vips held = std::exchange(held_, {});
  SHOAL_TRY(read());
  return !was_known || !known_ ||
         !std::equal(held.begin(), held.end(), held_.begin(), held_.end(),
                     [](const auto& a, const auto& b) {
                       return a.first == b.first && *a.second == *b.second;
                     });
}

Status SpaceTable::remove() {
  known_ = false;
  there_ = false;
  held_.clear();
  const auto removal = vxlan::nft::Transaction::removing(vxlan::kVipTableId);
  return socket_.commit(vxlan::nft::encode(removal), vxlan::kVipTable);
}

}  // namespace shoal::worker
