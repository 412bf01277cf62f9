#include "vxlan/filter/stale_flows.h"

#include <algorithm>
#include <utility>

#include "base/runtime/log.h"
#include "vxlan/filter/dnat_record.h"

namespace shoal::vxlan {

void StaleFlows::reset(NetfilterSocket& socket) {
  listed_.reset();
  unrecorded_ = 0;
  if (const Result<bool> busy = socket.has_flows(); busy && !*busy) listed_.emplace();
}

bool StaleFlows::was_listed(const Query& query) const {
  const auto any_has = [this](const std::set<Ip>& backends, bool Kinds::* kind) {
    return std::ranges::any_of(backends, [&](const Ip& backend) {
      const auto found = listed_->find(backend);
      return found != listed_->end() && (kind == nullptr || found->second.*kind);
    });
  };
  return any_has(query.udp, &Kinds::udp) || any_has(query.unsettled, &Kinds::unsettled) ||
         any_has(query.any, nullptr);
}

// Returns whether one of the backends may have got a connection since the last dump.
Result<bool> StaleFlows::take_recorded(NetfilterSocket& socket, const Query& query,
                                       const std::function<void()>& on_commit) {
  std::set<Ip> backends = query.any;
  backends.insert(query.udp.begin(), query.udp.end());
  backends.insert(query.unsettled.begin(), query.unsettled.end());
  std::vector<ElementChange> removals;
  for (const Ip& backend : backends) {
    MapElement element = dnat_record_element(backend);
    if (SHOAL_TRY(socket.contains(table_, element)))
      removals.push_back({false, std::move(element)});
  }
  const uint64_t unrecorded = SHOAL_TRY(socket.count(table_, kUnrecordedCounter));
  const bool overflowed = std::exchange(unrecorded_, unrecorded) != unrecorded;
  if (removals.empty()) return overflowed;
  SHOAL_TRY(socket.change(table_, removals));
  on_commit();
  return true;
}

Status StaleFlows::scan(NetfilterSocket& socket, bool without_dnat, const Condition& is_stale) {
  listed_.reset();
  const std::vector<LedFlow> flows =
      SHOAL_TRY(without_dnat ? socket.all_flows() : socket.led_flows());
  listed_.emplace();
  Status result = ok_status();
  for (const LedFlow& flow : flows) {
    if (is_stale(flow)) {
      Status deleted = socket.forget(flow);
      if (deleted.ok()) continue;
      result = std::move(deleted);
    }
    if (!flow.led) continue;
    Kinds& kinds = (*listed_)[flow.answered];
    kinds.udp = kinds.udp || flow.protocol == nft::kUdp;
    kinds.unsettled = kinds.unsettled || !flow.settled;
  }
  return result;
}

void StaleFlows::remove(NetfilterSocket& socket, const Query& query, const Condition& is_stale,
                        const std::function<void()>& on_commit) {
  if (query.udp.empty() && query.unsettled.empty() && query.any.empty() && !query.without_dnat) {
    return;
  }
  // A record that cannot be read, as after the removal of the table, excludes nothing.
  const Result<bool> recorded = take_recorded(socket, query, on_commit);
  if (recorded && !*recorded && !query.without_dnat && listed_ && !was_listed(query)) return;
  if (const Status done = scan(socket, query.without_dnat, is_stale); !done.ok()) {
    log::warn("conntrack", "cannot delete stale conntrack entries table={} error={}", table_,
              done.error().message);
  }
}

}  // namespace shoal::vxlan
