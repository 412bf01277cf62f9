// RulesetWatch tells in which network namespaces nftables has changed. It needs one socket for all
// of them (NETLINK_LISTEN_ALL_NSID, see netlink(7)), and no descriptor for each namespace.
//
// It also reports this process's own changes. One thread at a time may use it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "vxlan/netlink/socket.h"

namespace shoal::worker {

class RulesetWatch {
 public:
  // The caller must keep the namespace alive until remove(), because the kernel reuses its ID.
  // If the kernel cannot report on the namespace, every take_changed() names it.
  void add(const std::string& key, const vxlan::NamespaceFd& space);
  // Ignores an unknown key.
  void remove(const std::string& key);
  // Returns the keys of the namespaces whose ruleset may have changed since the last call.
  std::set<std::string> take_changed();

 private:
  Status open();
  Result<int32_t> assign_id(const vxlan::NamespaceFd& space);

  std::optional<vxlan::NetlinkSocket> ids_;
  std::optional<vxlan::NetlinkMonitor> monitor_;
  std::map<std::string, int32_t> watched_;  // the namespace IDs (nsid), by key
  std::multimap<int32_t, std::string> keys_;
  std::set<std::string> unwatched_;
};

}  // namespace shoal::worker
