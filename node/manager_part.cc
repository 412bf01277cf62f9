#include "node/manager_part.h"

#include <grpcpp/resource_quota.h>
#include <grpcpp/server_builder.h>

#include <future>
#include <thread>

#include "base/codec/shell_word.h"
#include "base/runtime/log.h"
#include "diagnose/observe/host.h"
#include "node/identity/live_files.h"
#include "node/streams/stream_hub.h"
#include "raft/transport/link.h"
#include "vxlan/crypt/stream.h"

namespace shoal::node {
namespace {

constexpr int kMaxMessageBytes = 16 << 20;
constexpr int kStreamWindowBytes = 1 << 20;
// Pings of clients (model/security/credentials.cc) come every minute; they are not abuse.
constexpr int kMinPingIntervalMs = 1'000;
// What the cluster port may hold for messages under way.
constexpr size_t kMemoryQuota = 64U << 20;
// Whoever connects and says nothing holds memory and a descriptor; a handshake takes milliseconds.
constexpr int kHandshakeTimeoutMs = 5'000;
// Sessions are calls under way, and never idle.
constexpr int kIdleTimeoutMs = 120'000;
constexpr std::chrono::seconds kShutdownGrace{2};
// From managers, a few at a time; each costs the strand a handshake, of a millisecond at most.
constexpr double kRaftLinksPerSecond = 100;
constexpr double kTunnelStreamsPerSecond = 50;

// Adds the remedy to an error that reports damaged state.
Error with_remedy(Error error, const std::string& state_dir) {
  if (error.code != ErrorClass::kDataLoss) return error;
  error.message += ". While shoald is stopped, run `shoal-state reset-manager " +
                   as_shell_word(state_dir) + "`, which keeps the damaged files for " +
                   std::to_string(manager::kSupersededDays) +
                   " days and touches no container or volume. Then start shoald";
  return error;
}

}  // namespace

Result<std::unique_ptr<ManagerPart>> ManagerPart::open(
    const Identity& identity, const Paths& paths, const std::string& unlock_key,
    manager::LifeSigns& life_signs, Strand& strand, Clock& clock, Rng& rng,
    std::shared_ptr<grpc::Service> image_supply, TakeStream take_stream, StreamHub& streams,
    std::function<void()> on_lock_change, NeedsSecret needs_node_secret) {
  // The listen address may appear later, so only a port that is in use prevents the start.
  const Status free = diagnose::check_port_free(identity.listen, true, false, "cluster");
  if (!free && free.error().code == ErrorClass::kAlreadyExists) return free.error();
  manager::ManagerConfig config;
  config.state_dir = paths.manager_dir();
  config.self = identity.node;
  config.cluster = identity.cluster;
  config.control_address = identity.advertise;
  config.identity = live_identity_files();
  config.unlock_key = unlock_key;
  config.life_signs = &life_signs;
  config.on_lock_change = std::move(on_lock_change);
  config.needs_node_secret = std::move(needs_node_secret);
  auto opened = manager::Manager::open(config, strand, clock, rng);
  if (!opened) return with_remedy(opened.error(), paths.state_dir);
  std::unique_ptr<ManagerPart> part(new ManagerPart(std::move(*opened), paths.state_dir, strand));
  part->image_supply_ = std::move(image_supply);
  SHOAL_TRY(part->serve(identity.listen, config.identity, std::move(take_stream), streams));
  return part;
}

Status ManagerPart::serve(const HostPort& listen, const manager::IdentityFiles& files,
                          TakeStream take_stream, StreamHub& streams) {
  grpc::ServerBuilder builder;
  listener_ = SHOAL_TRY(Listener::open(listen));
  auto acceptor = builder.experimental().AddExternalConnectionAcceptor(
      grpc::ServerBuilder::experimental_type::ExternalConnectionType::FROM_FD,
      manager::server_credentials(files));
  builder.AddChannelArgument(GRPC_ARG_HTTP2_MIN_RECV_PING_INTERVAL_WITHOUT_DATA_MS,
                             kMinPingIntervalMs);
  // As the clients' (model/security/credentials.cc).
  builder.AddChannelArgument(GRPC_ARG_HTTP2_BDP_PROBE, 0);
  builder.AddChannelArgument(GRPC_ARG_HTTP2_STREAM_LOOKAHEAD_BYTES, kStreamWindowBytes);
  builder.AddChannelArgument(GRPC_ARG_ENABLE_CHANNELZ, 0);  // counts every call, for nobody
  builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1);
  builder.AddChannelArgument(GRPC_ARG_SERVER_HANDSHAKE_TIMEOUT_MS, kHandshakeTimeoutMs);
  builder.AddChannelArgument(GRPC_ARG_MAX_CONNECTION_IDLE_MS, kIdleTimeoutMs);
  builder.SetMaxReceiveMessageSize(kMaxMessageBytes);
  grpc::ResourceQuota quota("cluster-port");
  quota.Resize(kMemoryQuota);
  builder.SetResourceQuota(quota);
  for (grpc::Service* service : manager_->cluster_port_services()) {
    builder.RegisterService(service);
  }
  builder.RegisterService(image_supply_.get());
  server_ = builder.BuildAndStart();
  if (!server_)
    return internal_error("cannot start the server on the cluster port " + listen.str());
  listener_->start(std::move(acceptor),
                   {.first_byte = static_cast<uint8_t>(raft::kPreface.front()),
                    .per_second = kRaftLinksPerSecond,
                    .take = [this](UniqueFd link) { manager_->take_raft_link(std::move(link)); }},
                   {.first_byte = static_cast<uint8_t>(vxlan::kStreamPreface.front()),
                    .per_second = kTunnelStreamsPerSecond,
                    .take = std::move(take_stream)},
                   {.first_byte = static_cast<uint8_t>(kNodeStreamPreface.front()),
                    .per_second = StreamHub::kHandshakesPerSecond,
                    .take = std::bind_front(&StreamHub::take, &streams)});
  return ok_status();
}

ManagerPart::~ManagerPart() {
  // A manager can learn of its own demotion before the leader has answered the user's request.
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(3);
  for (bool waits = true; waits;) {
    strand_.call([&] {
      waits = manager_->status().awaits_node_update && std::chrono::steady_clock::now() < deadline;
      if (!waits) manager_->stop();
    });
    if (waits) std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  if (listener_) listener_->stop();
  if (server_) server_->Shutdown(std::chrono::system_clock::now() + kShutdownGrace);
  server_.reset();
  manager_.reset();
}

Status ManagerPart::await(std::function<void(manager::Manager::Done)> work,
                          std::chrono::milliseconds timeout, const char* what,
                          const std::stop_token& stop, void (manager::Manager::*cancel)()) {
  auto answer = std::make_shared<std::promise<Status>>();
  std::future<Status> answered = answer->get_future();
  strand_.post([answer, work = std::move(work)] {
    work([answer](Status status) { answer->set_value(std::move(status)); });
  });
  // A manager that stops answers whatever it is asked.
  const std::stop_callback end(
      stop, [this, cancel] { strand_.post([this, cancel] { (*manager_.*cancel)(); }); });
  if (answered.wait_for(timeout) == std::future_status::ready) return answered.get();
  return deadline_exceeded(std::string(what) + " timed out after " +
                           std::to_string(timeout.count() / 1000) + " s");
}

Status ManagerPart::bootstrap(manager::InitCluster init, std::chrono::milliseconds timeout,
                              const std::stop_token& stop) {
  return await([this, init = std::move(init)](
                   manager::Manager::Done done) { manager_->bootstrap(init, std::move(done)); },
               timeout, "creating the cluster", stop);
}

Status ManagerPart::join(std::vector<HostPort> managers, std::chrono::milliseconds timeout,
                         const std::stop_token& stop) {
  return await(
      [this, managers = std::move(managers), timeout](manager::Manager::Done done) {
        manager_->join(managers, timeout, std::move(done));
      },
      timeout + std::chrono::seconds(5), "joining the raft cluster", stop,
      &manager::Manager::cancel_join);
}

Status ManagerPart::resume() {
  const Status resumed = strand_.call([this] { return manager_->resume(); });
  return resumed ? resumed : Status(with_remedy(resumed.error(), state_dir_));
}

Status ManagerPart::require_no_quorum(std::chrono::milliseconds timeout,
                                      const std::stop_token& stop) {
  return await(
      [this](manager::Manager::Done done) { manager_->require_no_quorum(std::move(done)); },
      timeout, "checking whether the managers have a quorum", stop);
}

Status ManagerPart::refound(std::optional<manager::Restoration> from,
                            std::chrono::milliseconds timeout, const std::stop_token& stop) {
  return await([this, from = std::move(from)](
                   manager::Manager::Done done) { manager_->refound(from, std::move(done)); },
               timeout, "re-creating the cluster", stop);
}

Status ManagerPart::leave(std::chrono::milliseconds timeout, const std::stop_token& stop) {
  return await(
      [this, timeout](manager::Manager::Done done) {
        manager_->leave_and_stop(timeout, std::move(done));
      },
      timeout + std::chrono::seconds(2), "leaving the raft cluster", stop);
}

}  // namespace shoal::node
