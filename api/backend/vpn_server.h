// VpnServer serves the connections of `shoal vpn` (docs/protocol/vpn.md). Each has a thread, and a
// gateway that lasts as long as the connection.
//
// Thread rule: take() on any thread. stop() blocks, and must not run on the strand.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <stop_token>

#include "base/runtime/crew.h"
#include "base/runtime/unique_fd.h"
#include "base/types/local_peer.h"
#include "base/types/result.h"

namespace shoal {
class VpnStream;
struct VpnOpen;
}  // namespace shoal

namespace shoal::api {

struct Gateway;
class OverlayGateways;

class VpnServer {
 public:
  static constexpr size_t kMaxClients = 64;

  // `gateways` must outlive the server.
  explicit VpnServer(const OverlayGateways& gateways) : gateways_(gateways) {}
  ~VpnServer() { stop(); }

  void take(UniqueFd connection, const LocalPeer& peer);
  void stop();

 private:
  Status serve(VpnStream& stream, const LocalPeer& peer);
  Result<Gateway> open_gateway(const VpnOpen& request, const LocalPeer& peer) const;
  Status forward(VpnStream& stream, const Gateway& gateway, const std::stop_token& replaced) const;

  const OverlayGateways& gateways_;
  std::atomic<bool> stopping_ = false;
  std::atomic<size_t> clients_ = 0;
  std::mutex mutex_;  // guards sessions_
  std::map<uint64_t, std::stop_source> sessions_;
  worker::Crew threads_{kMaxClients};
};

}  // namespace shoal::api
