#include "worker/dataplane/process/tunnel_part.h"

#include <utility>

#include "base/runtime/thread_start.h"
#include "worker/dataplane/wire/codec.h"

namespace shoal::worker::dataplane {

Result<Payload> TunnelPart::handle(Payload request) {
  Result<TunnelRequest> decoded = decode<TunnelRequest>(request.bytes);
  crypto::wipe(request.bytes);  // It may hold the node's secret key.
  if (!decoded) return decoded.error();
  fds_ = std::move(request.fds);
  const auto answer = [this](auto& each) -> Result<Payload> {
    const auto reply = serve(std::move(each));
    if (!reply) return reply.error();
    return Payload{encode(*reply)};
  };
  Result<Payload> reply = std::visit(answer, *decoded);
  fds_.clear();
  return reply;
}

void TunnelPart::tick() {
  esp_.refresh();
  renew_keyless();
}

void TunnelPart::expire() {
  stop_tunnel();
  esp_.remove_states();
  esp_.stop();
  description_.esp = false;
}

Result<vxlan::NodeTunnel*> TunnelPart::running() {
  if (tunnel_ == nullptr) return unavailable("the tunnel does not run");
  return tunnel_.get();
}

void TunnelPart::stop_tunnel() {
  tunnel_.reset();
  esp_hosts_.clear();
  description_ = {.settings = {}, .devices = {}, .esp = description_.esp};
  const std::lock_guard lock(keyed_mutex_);
  keyed_.clear();
}

void TunnelPart::renew_keyless() {
  if (tunnel_ == nullptr) return;
  const std::vector<vxlan::PublicKey> keyless = esp_.find_keyless(esp_hosts_);
  if (!keyless.empty()) tunnel_->renew(keyless);
}

void TunnelPart::on_keys(const TunnelEvent& event) {
  const std::lock_guard lock(keyed_mutex_);
  if (event.event == vxlan::NodeTunnel::KeyEvent::kKeysInUse) keyed_.insert(event.peer);
  if (event.event == vxlan::NodeTunnel::KeyEvent::kKeysGone) keyed_.erase(event.peer);
  send_({encode(event)});
}

Result<TunnelDescription> TunnelPart::serve(DescribeTunnel /*request*/) {
  const std::lock_guard lock(keyed_mutex_);
  for (const vxlan::PublicKey& peer : keyed_) {
    send_({encode(TunnelEvent{peer, vxlan::NodeTunnel::KeyEvent::kKeysInUse})});
  }
  return description_;
}

Result<Done> TunnelPart::serve(StartTunnel request) {
  stop_tunnel();
  vxlan::NodeTunnel::Options options;
  options.identity = vxlan::KeyPair::from_secret(request.secret);
  crypto::wipe(request.secret);
  const ByteView cluster = as_bytes(request.settings.cluster_id);
  options.context.assign(cluster.begin(), cluster.end());
  options.local = request.settings.local;
  options.rekey = request.settings.rekey;
  options.role = request.role;
  options.esp = &esp_;
  options.on_keys = [this](const vxlan::PublicKey& peer, vxlan::NodeTunnel::KeyEvent event) {
    on_keys({peer, event});
  };
  description_.lanes = static_cast<uint32_t>(fds_.size());
  Result<std::unique_ptr<vxlan::NodeTunnel>> started = thread_refused();
  (void)try_start_thread(
      [&] { started = vxlan::NodeTunnel::start(std::exchange(fds_, {}), std::move(options)); });
  tunnel_ = SHOAL_TRY(std::move(started));
  description_.settings = std::move(request.settings);
  return Done{};
}

Result<Done> TunnelPart::serve(StopTunnel /*request*/) {
  stop_tunnel();
  return Done{};
}

Result<Done> TunnelPart::serve(SetPeers request) {
  SHOAL_TRY(running())->set_role(request.role);
  tunnel_->set_peers(std::move(request.peers));
  esp_hosts_ = std::move(request.esp_hosts);
  renew_keyless();
  return Done{};
}

Result<Done> TunnelPart::serve(AddDevice request) {
  vxlan::NodeTunnel* const tunnel = SHOAL_TRY(running());
  vxlan::Tap tap;
  tap.queues = std::exchange(fds_, {});
  tap.udp = request.udp_offload;
  SHOAL_TRY(tunnel->add_device(request.vni, std::move(tap), request.device.mtu));
  description_.devices[request.vni] = request.device;
  return Done{};
}

Result<bool> TunnelPart::serve(KeepDevice request) {
  if (!SHOAL_TRY(running())->keep_device(request.vni, request.mtu)) return false;
  description_.devices[request.vni].mtu = request.mtu;
  return true;
}

Result<Done> TunnelPart::serve(RemoveDevice request) {
  SHOAL_TRY(running())->remove_network(request.vni);
  description_.devices.erase(request.vni);
  return Done{};
}

Result<Done> TunnelPart::serve(SetForwarding request) {
  SHOAL_TRY(running())->set_forwarding(request.vni, std::move(request.forwarding));
  return Done{};
}

Result<Done> TunnelPart::serve(const ChangeHosts& request) {
  SHOAL_TRY(running())->change_hosts(request.vni, request.changes);
  return Done{};
}

Result<Done> TunnelPart::serve(const ChangePeers& request) {
  SHOAL_TRY(running())->change_peers(request.vni, request.changes);
  return Done{};
}

Result<Done> TunnelPart::serve(SetSideAddresses request) {
  SHOAL_TRY(running())->set_side_sockets(request.addresses, std::exchange(fds_, {}));
  description_.side_addresses = std::move(request.addresses);
  return Done{};
}

Result<Done> TunnelPart::serve(AcceptStream /*request*/) {
  for (UniqueFd& connection : fds_) SHOAL_TRY(running())->accept_stream(std::move(connection));
  return Done{};
}

Result<vxlan::TunnelStatus> TunnelPart::serve(GetTunnelStatus /*request*/) {
  return SHOAL_TRY(running())->status();
}

Result<EspApplied> TunnelPart::serve(ApplyEsp request) {
  description_.esp = true;
  Result<EspApplied> applied = esp_.apply(std::move(request));
  renew_keyless();
  return applied;
}

Result<Done> TunnelPart::serve(HoldEspPorts /*request*/) {
  esp_.hold_ports(std::exchange(fds_, {}));
  renew_keyless();
  return Done{};
}

Result<Done> TunnelPart::serve(StopEsp /*request*/) {
  esp_.stop();
  description_.esp = false;
  return Done{};
}

Result<EspStatus> TunnelPart::serve(GetEspStatus request) {
  return esp_.status(request.test_rules);
}

}  // namespace shoal::worker::dataplane
