// StaleFlows deletes the conntrack entries of backends that have left, in one network namespace.
// It dumps conntrack only if the namespace may have such an entry.
//
// Every entry with DNAT is known in one of two ways: the last dump listed it, or its backend is in
// the DNAT record (dnat_record.h). A backend is removed from the record just before a dump. Before
// the first dump nothing is known, unless the namespace had no entries at reset().
//
// One thread at a time may use it, always with a socket of the same namespace.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string_view>

#include "vxlan/filter/elements.h"

namespace shoal::vxlan {

class StaleFlows {
 public:
  // The backends whose entries the caller wants to see, by the kind of entry.
  struct Query {
    std::set<Ip> udp;
    std::set<Ip> unsettled;  // See LedFlow::settled.
    std::set<Ip> any;
    bool without_dnat = false;  // This also lists the entries without DNAT, and forces a dump.
  };
  using Condition = std::function<bool(const LedFlow&)>;

  // `table` is the inet table that has the record. It must be a constant.
  explicit StaleFlows(std::string_view table) : table_(table) {}

  // Call this after the table was written, or when another process may have changed it.
  void reset(NetfilterSocket& socket);
  // Deletes the entries that meet `is_stale`. The query must cover all of them. `on_commit` is
  // called if this changed the table. Errors are logged, because a stale entry only looks to its
  // client like packet loss.
  void remove(NetfilterSocket& socket, const Query& query, const Condition& is_stale,
              const std::function<void()>& on_commit);

 private:
  struct Kinds {
    bool udp = false;
    bool unsettled = false;
  };

  bool was_listed(const Query& query) const;
  Result<bool> take_recorded(NetfilterSocket& socket, const Query& query,
                             const std::function<void()>& on_commit);
  Status scan(NetfilterSocket& socket, bool without_dnat, const Condition& is_stale);

  std::string_view table_;
  std::optional<std::map<Ip, Kinds>> listed_;  // The entries that the last dump left, by backend.
  uint64_t unrecorded_ = 0;                    // The counter's value before that dump.
};

}  // namespace shoal::vxlan
