#include "worker/dataplane/client/tunnel_client.h"

#include <utility>

#include "worker/dataplane/wire/codec.h"

namespace shoal::worker::dataplane {

TunnelClient::TunnelClient(Supervisor* supervisor, std::function<void()> on_lost,
                           std::function<void(const TunnelEvent&)> on_keys) {
  if (supervisor == nullptr) return;
  const auto on_event = [on_keys = std::move(on_keys)](const Payload& payload) {
    if (const auto event = decode<TunnelEvent>(payload.bytes)) on_keys(*event);
  };
  client_ = supervisor->connect(PartId::kTunnel, {std::move(on_lost), on_event});
}

bool TunnelClient::sync(bool net_admin) {
  if (client_ && net_admin) client_->need_net_admin();
  const Sync news = client_ ? client_->sync() : Sync::kCurrent;
  if (news != Sync::kCurrent) fresh_ = news == Sync::kFresh;
  return std::exchange(in_doubt_, false) || news != Sync::kCurrent;
}

Result<TunnelDescription> TunnelClient::describe() {
  if (fresh_) return TunnelDescription{};
  Result<TunnelDescription> described = call(DescribeTunnel{});
  if (!described) in_doubt_ = true;
  return described;
}

template <typename Request>
Result<typename Request::Reply> TunnelClient::call(Request request, std::vector<UniqueFd> fds) {
  if (!client_) return unavailable("this process has no shoal-dataplane");
  fresh_ = false;
  const Result<Payload> reply =
      client_->call({encode(TunnelRequest(std::move(request))), std::move(fds)});
  if (reply) return decode<typename Request::Reply>(reply->bytes);
  const ErrorClass code = reply.error().code;
  in_doubt_ |= code == ErrorClass::kDeadlineExceeded || code == ErrorClass::kUnavailable;
  return reply.error();
}

// Only this file compiles the codec.
template Result<Done> TunnelClient::call(StartTunnel, std::vector<UniqueFd>);
template Result<Done> TunnelClient::call(StopTunnel, std::vector<UniqueFd>);
template Result<Done> TunnelClient::call(SetPeers, std::vector<UniqueFd>);
template Result<Done> TunnelClient::call(AddDevice, std::vector<UniqueFd>);
template Result<bool> TunnelClient::call(KeepDevice, std::vector<UniqueFd>);
template Result<Done> TunnelClient::call(RemoveDevice, std::vector<UniqueFd>);
template Result<Done> TunnelClient::call(SetForwarding, std::vector<UniqueFd>);
template Result<Done> TunnelClient::call(ChangeHosts, std::vector<UniqueFd>);
template Result<Done> TunnelClient::call(ChangePeers, std::vector<UniqueFd>);
template Result<Done> TunnelClient::call(SetSideAddresses, std::vector<UniqueFd>);
template Result<Done> TunnelClient::call(AcceptStream, std::vector<UniqueFd>);
template Result<vxlan::TunnelStatus> TunnelClient::call(GetTunnelStatus, std::vector<UniqueFd>);
template Result<EspApplied> TunnelClient::call(ApplyEsp, std::vector<UniqueFd>);
template Result<Done> TunnelClient::call(HoldEspPorts, std::vector<UniqueFd>);
template Result<Done> TunnelClient::call(StopEsp, std::vector<UniqueFd>);
template Result<EspStatus> TunnelClient::call(GetEspStatus, std::vector<UniqueFd>);

}  // namespace shoal::worker::dataplane
