#include "node/identity/live_cluster.h"

#include <chrono>
#include <condition_variable>
#include <deque>
#include <memory>
#include <mutex>

#include "model/security/credentials.h"
#include "model/security/x509.h"
#include "proto/ca.grpc.pb.h"

namespace shoal::node {
namespace {

// An answer takes four round trips over a new connection, and a lost SYN one second more.
constexpr std::chrono::seconds kLiveProbeTimeout{3};
// Within this time, an election ends, and a leader that has lost its quorum steps down.
constexpr std::chrono::seconds kLeaderSettling{3};

struct LiveProbe {
  HostPort address;
  std::unique_ptr<ca::Ca::Stub> stub;
  grpc::ClientContext context;
  ca::GetRootCertificateRequest request;
  ca::GetRootCertificateResponse response;
  bool answered = false;
};

struct LiveManager {
  HostPort address;
  bool has_leader = false;
};

std::vector<LiveManager> ask_for_leaders(const ClusterId& cluster,
                                         const std::vector<HostPort>& addresses) {
  std::deque<LiveProbe> probes;
  std::mutex mutex;  // guards `open`
  std::condition_variable ended;
  size_t open = addresses.size();
  for (const HostPort& address : addresses) {
    LiveProbe& probe = probes.emplace_back();
    probe.address = address;
    probe.stub = ca::Ca::NewStub(manager::unverified_channel(address.str()));
    probe.context.set_deadline(std::chrono::system_clock::now() + kLiveProbeTimeout);
    probe.stub->async()->GetRootCertificate(
        &probe.context, &probe.request, &probe.response,
        [&mutex, &ended, &open, &answered = probe.answered](const grpc::Status& status) {
          const std::lock_guard guard(mutex);
          answered = status.ok();
          --open;
          ended.notify_one();
        });
  }
  std::unique_lock lock(mutex);
  ended.wait(lock, [&open] { return open == 0; });
  std::vector<LiveManager> out;
  for (const LiveProbe& probe : probes) {
    if (!probe.answered) continue;
    const auto shown =
        manager::read_certificate(manager::peer_certificate(probe.context.auth_context()));
    if (!shown || shown->claims.cluster != cluster) continue;
    out.push_back({probe.address, !probe.response.lacks_leader()});
  }
  return out;
}

}  // namespace

std::optional<HostPort> find_live_manager(const ClusterId& cluster,
                                          const std::vector<HostPort>& addresses,
                                          const std::stop_token& stop) {
  std::vector<HostPort> managers;
  for (const LiveManager& each : ask_for_leaders(cluster, addresses)) {
    managers.push_back(each.address);
  }
  if (managers.empty()) return std::nullopt;
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any never;
  never.wait_for(lock, stop, kLeaderSettling, [] { return false; });
  for (const LiveManager& each : ask_for_leaders(cluster, managers)) {
    if (each.has_leader) return each.address;
  }
  return std::nullopt;
}

}  // namespace shoal::node
