// TunnelPart runs the node's tunnel (vxlan/crypt/node_tunnel.h) and gives its keys to ESP.
//
// When the hold time ends, it destroys the tunnel and removes the IPsec states. The TAP devices and
// the IPsec policies stay, and drop all traffic.
#pragma once

#include <memory>
#include <mutex>
#include <set>

#include "worker/dataplane/process/esp_states.h"
#include "worker/dataplane/process/part.h"
#include "worker/dataplane/wire/tunnel_messages.h"

namespace shoal::worker::dataplane {

class TunnelPart final : public Part {
 public:
  explicit TunnelPart(SendEvent send) : send_(std::move(send)) {}

  Result<Payload> handle(Payload request) override;
  bool idle() override { return tunnel_ == nullptr && !description_.esp; }
  void tick() override;
  void expire() override;

 private:
  Result<TunnelDescription> serve(DescribeTunnel request);
  Result<Done> serve(StartTunnel request);
  Result<Done> serve(StopTunnel request);
  Result<Done> serve(SetPeers request);
  Result<Done> serve(AddDevice request);
  Result<bool> serve(KeepDevice request);
  Result<Done> serve(RemoveDevice request);
  Result<Done> serve(SetForwarding request);
  Result<Done> serve(const ChangeHosts& request);
  Result<Done> serve(const ChangePeers& request);
  Result<Done> serve(SetSideAddresses request);
  Result<Done> serve(AcceptStream request);
  Result<vxlan::TunnelStatus> serve(GetTunnelStatus request);
  Result<EspApplied> serve(ApplyEsp request);
  Result<Done> serve(HoldEspPorts request);
  Result<Done> serve(StopEsp request);
  Result<EspStatus> serve(GetEspStatus request);

  Result<vxlan::NodeTunnel*> running();
  void stop_tunnel();
  void renew_keyless();
  void on_keys(const TunnelEvent& event);

  const SendEvent send_;
  std::vector<UniqueFd> fds_;  // of the request that is being served
  TunnelDescription description_;
  EspStates esp_;
  std::set<vxlan::PublicKey> esp_hosts_;
  std::mutex keyed_mutex_;  // guards `keyed_`, and keeps events in order
  std::set<vxlan::PublicKey> keyed_;
  std::unique_ptr<vxlan::NodeTunnel> tunnel_;  // last: its threads use the others
};

}  // namespace shoal::worker::dataplane
