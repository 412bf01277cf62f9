// ClientNames makes NAME.NETWORK.shoal resolve on a machine that has a link into an overlay.
//
// If the machine's lookups go through systemd-resolved, the link gets a DNS server and the routing
// domain NETWORK.shoal. resolved keeps both through its restarts, and forgets them with the link.
// Otherwise, the names are marked lines of /etc/hosts (hosts_file.h). Either way, no other lookup
// changes. A thread restores the names if another program removes them.
//
// Thread rule: any thread. Only the destructor, wait() and remove() block.
#pragma once

#include <condition_variable>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <thread>

#include "base/types/ip.h"
#include "base/types/result.h"

namespace shoal {

// Returns "NETWORK.shoal" in lowercase, or an error if that is not a valid host name.
Result<std::string> client_domain(std::string_view network);
// Returns the name that the machine's link must have. It depends only on the domain, so the kernel
// refuses a second link for the same names, also one to another cluster.
std::string client_link_name(std::string_view domain);

struct OverlayNames {
  // The gateway's IPv4 address on the overlay. Its resolver answers the client on port 53.
  std::optional<Ip> server;
  std::string records;  // lines of "ADDRESS NAME", without the domain

  friend bool operator==(const OverlayNames&, const OverlayNames&) = default;
};

struct ClientNameFiles {
  std::string hosts = "/etc/hosts";
  std::string resolv_conf = "/etc/resolv.conf";
  std::string resolved = "/run/systemd/resolve";
  std::string resolvectl = "resolvectl";
};

// Removes the lines of /etc/hosts whose link is gone, as after a power cut.
Status remove_stale_client_names(const ClientNameFiles& files = {});

class ClientNames {
 public:
  // The link exists, is up, and has an address of global scope, without which resolved ignores it.
  explicit ClientNames(std::string domain, ClientNameFiles files = {});
  // The names stay, so that they outlast a restart of the daemon.
  ~ClientNames();
  ClientNames(const ClientNames&) = delete;
  ClientNames& operator=(const ClientNames&) = delete;

  // Nothing happens before the first call.
  void set(OverlayNames names);
  // Returns the result of the latest attempt. A failed attempt is repeated.
  Status status() const;
  // Does the same once the names of the last set() have been applied.
  Status wait();
  // Removes the names for good. The caller then deletes the link.
  Status remove();

 private:
  void stop();
  void run();
  std::string resolved_state() const;
  bool configure_resolved(const std::optional<Ip>& server) const;

  const std::string domain_;
  const std::string link_;
  const ClientNameFiles files_;
  std::stop_source stop_;

  mutable std::mutex mutex_;  // guards the next four
  std::condition_variable changed_;
  std::optional<OverlayNames> pending_;
  bool applying_ = false;
  Status status_;

  std::thread thread_;
};

}  // namespace shoal
