#include "api/backend/vpn_server.h"

#include <net/if.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstring>
#include <memory>
#include <thread>
#include <utility>

#include "api/backend/audit.h"
#include "api/backend/audit_rules.h"
#include "api/backend/overlay_gateways.h"
#include "api/backend/parts.h"
#include "base/codec/call_frame.h"
#include "base/runtime/log.h"
#include "base/runtime/vpn_stream.h"
#include "base/types/format.h"
#include "model/overlay_client.h"
#include "vxlan/netlink/namespace.h"

namespace shoal::api {
namespace {

constexpr std::chrono::milliseconds kVpnTurn{250};
constexpr std::chrono::seconds kVpnReviewInterval{1};
constexpr std::chrono::seconds kVpnRequestTimeout{5};
// The daemon sends no ping while it attaches.
constexpr std::chrono::seconds kVpnAttachTimeout = kVpnSilence - std::chrono::seconds(5);
// The endpoint of the client's previous connection may still have the name for so many turns.
constexpr int kVpnNameTurns = 8;

Result<VpnOpen> receive_vpn_request(VpnStream& stream, const std::atomic<bool>& stopping) {
  for (Duration waited{}; waited < kVpnRequestTimeout && !stopping; waited += kVpnTurn) {
    const std::optional<VpnStream::Frame> frame = SHOAL_TRY(stream.run(kVpnTurn));
    if (frame) return decode_vpn_open(frame->payload);
  }
  return unavailable("the daemon did not get the request");
}

// The overlay's interface limits the packets, so the device's own MTU never has to change.
Result<UniqueFd> create_gateway_device(const Gateway& gateway) {
  const vxlan::NamespaceFd netns = SHOAL_TRY(vxlan::NamespaceFd::open(gateway.netns));
  UniqueFd device;
  SHOAL_TRY(vxlan::run_in_namespace(netns, [&]() -> Status {
    device = SHOAL_TRY(open_vpn_device(kClientLink));
    ifreq request{};
    std::memcpy(request.ifr_name, kClientLink, sizeof kClientLink);
    request.ifr_mtu = UINT16_MAX;
    const UniqueFd any(socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    if (ioctl(any.get(), SIOCSIFMTU, &request) == 0) return ok_status();
    return internal_error(format("cannot set the MTU of a TUN device: {}", std::strerror(errno)));
  }));
  return device;
}

void end_vpn_stream(VpnStream& stream, const Error& error) {
  stream.send(VpnFrame::kEnd, encode_call_status({error, ""}));
}

}  // namespace

void VpnServer::take(UniqueFd connection, const LocalPeer& peer) {
  const auto stream = std::make_shared<VpnStream>(std::move(connection), VpnStream::End::kNode);
  const auto job = [this, stream, peer] {
    const Status served = serve(*stream, peer);
    if (!served) end_vpn_stream(*stream, served.error());
    --clients_;
  };
  if (++clients_ <= kMaxClients && threads_.post(job)) return;
  --clients_;
  end_vpn_stream(
      *stream, stopping_ ? stopping_error()
                         : resource_exhausted(format(
                               "the node already serves {} VPNs: use another node", kMaxClients)));
}

void VpnServer::stop() {
  stopping_ = true;
  threads_.stop();
}

Status VpnServer::serve(VpnStream& stream, const LocalPeer& peer) {
  const VpnOpen request = SHOAL_TRY(receive_vpn_request(stream, stopping_));
  // A client may reconnect before this node has noticed that the earlier connection is lost.
  const std::stop_source own;
  {
    const std::lock_guard lock(mutex_);
    std::exchange(sessions_[request.session], own).request_stop();
  }
  const Result<Gateway> gateway = open_gateway(request, peer);
  Status served = gateway ? forward(stream, *gateway, own.get_token()) : Status(gateway.error());
  if (gateway) {
    gateways_.close(*gateway);
    log::info("vpn", "disconnected a client name={} reason=\"{}\"", gateway->endpoint.spec.name,
              served ? std::string("the command ended") : served.error().message);
  }
  const std::lock_guard lock(mutex_);
  if (!own.stop_requested()) sessions_.erase(request.session);
  return served;
}

Result<Gateway> VpnServer::open_gateway(const VpnOpen& request, const LocalPeer& peer) const {
  const std::string name = request.name.empty()
                               ? manager::client_name(manager::kVpnClient, request.hostname)
                               : request.name;
  const rpc::Deadline deadline = rpc::Deadline::clock::now() + kVpnAttachTimeout;
  Result<Gateway> gateway = gateways_.open(request.network, name, deadline);
  const auto is_taken = [&] {
    return !gateway && gateway.error().code == ErrorClass::kAlreadyExists;
  };
  for (int turn = 0; turn < kVpnNameTurns && is_taken(); ++turn) {
    std::this_thread::sleep_for(kVpnTurn);
    gateway = gateways_.open(request.network, name, deadline);
  }
  audit_action(peer, "Vpn", audit_word(request.network) + "," + audit_word(name),
               gateway ? ok_status() : Status(gateway.error()));
  if (!gateway && stopping_) return stopping_error();
  if (!is_taken()) return gateway;
  return already_exists(format(
      "the network already has an endpoint {}: choose another name with --name", audit_word(name)));
}

Status VpnServer::forward(VpnStream& stream, const Gateway& gateway,
                          const std::stop_token& replaced) const {
  const UniqueFd device = SHOAL_TRY(create_gateway_device(gateway));
  stream.set_device(device.get());
  VpnState sent;
  uint16_t dns_port = 0;
  auto next_review = std::chrono::steady_clock::now();
  while (!stopping_ && !replaced.stop_requested()) {
    if (const auto now = std::chrono::steady_clock::now(); now >= next_review) {
      next_review = now + kVpnReviewInterval;
      GatewayView view = SHOAL_TRY(gateways_.describe(gateway));
      if (view.subnets != sent.subnets || view.dns_port != dns_port) {
        SHOAL_TRY(check_subnets_unused(view.network_name, view.subnets, view.hidden_nodes));
        SHOAL_TRY(gateways_.route(gateway));
        dns_port = view.dns_port;
      }
      VpnState state{
          view.network_id.str(), view.network_name, gateway.endpoint.spec.name,   view.mtu,
          view.subnets,          view.names.server, std::move(view.names.records)};
      if (state != sent) stream.send(VpnFrame::kState, encode_vpn_state(state));
      sent = std::move(state);
    }
    const std::optional<VpnStream::Frame> frame = SHOAL_TRY(stream.run(kVpnTurn));
    if (frame && frame->kind == VpnFrame::kEnd) return ok_status();
  }
  return stopping_ ? stopping_error() : unavailable("the client has reconnected");
}

}  // namespace shoal::api
