// NameFileStore: the files resolv.conf, hosts and hostname of every namespace that has a resolver.
//
//     RUN_DIR/names/DEVICE-INODE/     of the namespace, for whoever starts a workload in it
//         resolv.conf hosts hostname  written in place: what is bind-mounted follows
//         resolv.conf.ours hosts.ours the same without what the workload changed, which is kept
//         netns                       where the namespace is, to see at a start whether it still is
//         domainname no-ipv6          what the container runtime adds to hosts, if anything
//         made                        that /etc/netns/NAME is ours to remove
//     /etc/netns/NAME/resolv.conf     link to the above for a namespace of /run/netns/NAME: what
//                                     `ip netns exec NAME` shows as /etc/resolv.conf
//                    /hosts /hostname the same, where the endpoints asked for hosts or a hostname:
//                                     else the host's own stay in sight
//
// A file in /etc/netns that is not such a link is somebody's, and is neither replaced nor removed.
//
// Called on the strand; the files are written by a thread of this, in the order of the calls.
#pragma once

#include <functional>
#include <string>

#include "base/runtime/strand.h"
#include "worker/sandbox/naming/space_names.h"
#include "worker/types/state.h"

namespace shoal::worker {

// Returns the path of a namespace's resolv.conf without the workload's changes.
std::string resolv_conf_path(const std::string& run_dir, const NamespaceRef& space);

// Leaves the domain name and the lack of IPv6 in the directory of a container's files.
Status save_hosts_settings(const std::string& directory, const SpaceNames& names);

class NameFileStore {
 public:
  struct Places {
    std::string run_dir;
    std::string resolv_conf;  // the host's
    std::string etc_netns = "/etc/netns";
  };

  // Removes what is left of namespaces that are gone.
  explicit NameFileStore(Places places);

  void write(const NamespaceRef& space, SpaceNames names);
  void remove(const NamespaceRef& space);
  // Calls `done` on the thread once everything asked for is written.
  void after(std::function<void()> done) { thread_.post(std::move(done)); }
  // From now on nothing is removed: the daemon ends, and workloads go on.
  void keep() { keeping_ = true; }

 private:
  void sweep() const;
  void write_now(const NamespaceRef& space, SpaceNames names) const;
  void remove_now(const std::string& key) const;
  std::string directory_of(const std::string& key) const;
  // Makes the link of one file in `directory`, or (empty) removes it.
  void link(const std::string& directory, const char* file, const std::string& target) const;

  const Places places_;
  bool keeping_ = false;
  WorkThread thread_;  // last: it is joined first
};

}  // namespace shoal::worker
