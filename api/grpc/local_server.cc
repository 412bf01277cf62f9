#include "api/grpc/local_server.h"

#include <grpcpp/resource_quota.h>
#include <grpcpp/server_builder.h>

#include "base/codec/call_frame.h"
#include "base/codec/vpn_messages.h"
#include "base/rpc/listener.h"
#include "base/rpc/peer_credentials.h"
#include "base/rpc/plain_calls.h"
#include "base/runtime/files.h"
#include "proto/rpc/service.h"

namespace shoal::api {
namespace {

// What clients of the local socket may have under way: they are root, and may be wrong.
constexpr int kMaxLocalMessageBytes = 4 << 20;
constexpr size_t kLocalMemoryQuota = 64U << 20;
constexpr int kIdleTimeoutMs = 120'000;
constexpr std::chrono::seconds kShutdownGrace{2};

std::string directory_of(const std::string& path) {
  const size_t slash = path.rfind('/');
  return slash == std::string::npos ? "." : slash == 0 ? "/" : path.substr(0, slash);
}

}  // namespace

LocalServer::LocalServer() = default;

Result<std::unique_ptr<LocalServer>> LocalServer::open(const std::string& socket,
                                                       Backend& backend) {
  SHOAL_TRY(make_directories(directory_of(socket)));
  SHOAL_TRY(remove_file(socket));
  std::unique_ptr<LocalServer> out(new LocalServer());
  out->service_ = std::make_unique<rpc::Service>(
      backend, rpc::Service::Options{.max_restore_bytes = Backend::max_restore_bytes()});
  out->listener_ = SHOAL_TRY(Listener::open_unix(socket));
  grpc::ServerBuilder builder;
  builder.SetMaxReceiveMessageSize(kMaxLocalMessageBytes);
  builder.AddChannelArgument(GRPC_ARG_MAX_CONNECTION_IDLE_MS, kIdleTimeoutMs);
  grpc::ResourceQuota quota("local-socket");
  quota.Resize(kLocalMemoryQuota);
  builder.SetResourceQuota(quota);
  builder.RegisterService(out->service_.get());
  out->server_ = builder.BuildAndStart();
  if (!out->server_) return internal_error("cannot start the API server on " + socket);
  out->plain_ = std::make_unique<PlainCalls>(*out->server_, kMaxLocalMessageBytes);
  out->listener_->start(identifying_acceptor(*out->server_),
                        {.first_byte = static_cast<uint8_t>(CallFrameKind::kCall),
                         .take = [plain = out->plain_.get()](
                                     UniqueFd connection) { plain->take(std::move(connection)); }},
                        {.first_byte = static_cast<uint8_t>(VpnFrame::kOpen),
                         .take = [&backend](UniqueFd connection) {
                           const LocalPeer peer = peer_of_socket(connection.get());
                           backend.vpn().take(std::move(connection), peer);
                         }});
  return out;
}

LocalServer::~LocalServer() {
  if (!plain_) return;
  listener_->stop();
  plain_->close();
  server_->Shutdown(std::chrono::system_clock::now() + kShutdownGrace);
  plain_.reset();
  server_.reset();
}

}  // namespace shoal::api
