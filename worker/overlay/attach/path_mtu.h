// PathMtu: how large packets may be that this host sends to others: as the kernel knows it, by the
// link, a route or what a router said, and as PathSearch found out where nobody said a word.
// Single-threaded; the Engine owns it.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "base/runtime/unique_fd.h"
#include "base/types/result.h"
#include "vxlan/netlink/namespace.h"
#include "worker/overlay/reconcile/path_search.h"

namespace shoal::worker {

class PathMtu {
 public:
  // `space` outlives this.
  explicit PathMtu(const vxlan::NamespaceFd& space) : space_(space) {}

  // Looks at the paths from `local` to these hosts, and asks them. Once in a full pass: an answer
  // has until the next.
  Status look(const Ip& local, const std::set<Ip>& hosts);
  // In bytes of the IP packet. Hosts without a route are missing.
  const std::map<Ip, uint32_t>& known() const { return known_; }
  // The same without what only the echo requests revealed.
  const std::map<Ip, uint32_t>& reported() const { return reported_; }

 private:
  Status open(const Ip& local);
  uint32_t ask_kernel(const Ip& host) const;
  void update_reported(const std::set<Ip>& hosts);
  void take_answers();
  void send(const PathSearch::Echo& echo);

  const vxlan::NamespaceFd& space_;
  Ip local_;
  UniqueFd routes_;    // a UDP socket that sends nothing
  UniqueFd echoes_;    // ICMP
  uint64_t mark_ = 0;  // by which answers are known to be ours
  std::vector<uint8_t> room_;
  PathSearch search_;
  std::map<Ip, uint32_t> known_;
  std::map<Ip, uint32_t> reported_;
  size_t next_route_ = 0;  // the position among the hosts at which the next look begins
};

}  // namespace shoal::worker
