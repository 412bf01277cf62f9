// FloatingIpPart holds the node's floating IPs, and takes over those of other nodes. It needs
// CAP_NET_ADMIN. When the hold time ends, it hands its addresses to the other nodes.
#pragma once

#include <map>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "base/runtime/system_ports.h"
#include "worker/dataplane/process/floating_ip_keeper.h"
#include "worker/dataplane/process/part.h"

namespace shoal::worker::dataplane {

class FloatingIpPart final : public Part {
 public:
  explicit FloatingIpPart(SendEvent send_event) : send_event_(std::move(send_event)) {}
  ~FloatingIpPart() override;
  FloatingIpPart(const FloatingIpPart&) = delete;
  FloatingIpPart& operator=(const FloatingIpPart&) = delete;

  Result<Payload> handle(Payload request) override;
  bool idle() override;
  void release() override;
  void expire() override;

 private:
  void run();
  // The following need `mutex_`.
  Status start();
  Status add(const SetFloatingIps& request, const Ip& address, std::array<UniqueFd, 2> sockets);
  // Returns when the next turn is due.
  Instant turn(Instant now);

  SendEvent send_event_;
  SystemClock clock_;
  // The first address creates these three.
  UniqueFd wake_;
  UniqueFd epoll_;
  std::thread thread_;

  std::mutex mutex_;  // guards what follows
  std::optional<FloatingIpHost> host_;
  std::map<Ip, FloatingIpKeeper> keepers_;
  std::optional<std::vector<FloatingIpStatus>> reported_;
  Instant next_check_;
  Instant next_scan_;
  bool stopping_ = false;
};

}  // namespace shoal::worker::dataplane
