#include "node/streams/wiring.h"

#include <algorithm>

#include "node/context.h"
#include "node/identity/live_files.h"
#include "node/images/supply_ports.h"

namespace shoal::node {
namespace {

// Call this on the strand.
StreamRoutes stream_routes(Context& c, const NodeId& peer) {
  StreamRoutes routes;
  if (!c.worker || !c.worker->worker().cluster()) return routes;
  const worker::ClusterInfo& cluster = *c.worker->worker().cluster();
  routes.self = cluster.node.id;
  routes.is_manager = c.manager != nullptr;
  const auto& nodes = c.worker->worker().catalogue().nodes();
  if (const auto node = nodes.find(peer); node != nodes.end()) {
    routes.peer_name = node->second.description.hostname;
    const manager::NodeAddresses& addresses = node->second.addresses;
    // Only the nodes of its own site reach a node behind NAT.
    if (!addresses.nat_address || addresses.nat_address == cluster.node.addresses.nat_address) {
      routes.direct = addresses.gossip;
    }
  }
  for (const manager::Node& node : cluster.managers) routes.manager_ids.insert(node.id);
  for (const worker::ManagerAddress& each : other_managers(c)) {
    routes.managers.push_back(each.address);
    if (each.id == peer.view()) routes.direct = each.address;
  }
  if (const std::optional<HostPort> session = c.worker->session().manager()) {
    const HostPort dialed = c.worker->session().addresses().likeliest(*session);
    const auto found = std::ranges::find(routes.managers, dialed);
    if (found != routes.managers.end()) std::rotate(routes.managers.begin(), found, found + 1);
  }
  return routes;
}

// Call this on the strand. The ID is empty unless the node has a session with the leader itself.
NodeId directly_reached_leader(Context& c) {
  if (!c.worker || !c.worker->worker().cluster() || c.worker->session().forwarded_to()) return {};
  const std::optional<HostPort> session = c.worker->session().manager();
  for (const manager::Node& node : c.worker->worker().cluster()->managers) {
    if (session && node.addresses.control == session) return node.id;
  }
  return {};
}

// The paths of the identity files are known only once the node is in a cluster.
class StreamTls {
 public:
  explicit StreamTls(const Clock& clock) : clock_(clock) {}

  Result<manager::TlsContexts::Connection> make(bool is_client) {
    const std::lock_guard lock(mutex_);
    if (!loaded_) contexts_.emplace(live_identity_files(), clock_);
    auto connection = contexts_->between_nodes(is_client);
    loaded_ = loaded_ || connection.ok();
    return connection;
  }

 private:
  const Clock& clock_;
  std::mutex mutex_;  // guards the members below
  std::optional<manager::TlsContexts> contexts_;
  bool loaded_ = false;
};

}  // namespace

void make_streams(Context& c) {
  LogStreams::Ports logs;
  logs.connect = [&c]() -> Result<NodeStreamPtr> {
    const NodeId leader = c.strand.call([&c] { return directly_reached_leader(c); });
    if (leader.empty()) return unavailable("this node does not reach the leader");
    return c.streams->connect(leader, LogStreams::kName, Duration::zero(), {});
  };
  logs.deliver = [&c](const manager::Caller& node, const dispatch::SendLogsRequest& chunk,
                      LogStreams::Done done) {
    if (c.manager) c.manager->manager().take_logs(node, chunk, std::move(done));
  };
  c.log_streams = std::make_unique<LogStreams>(c.strand, std::move(logs));

  StreamHub::Ports hub;
  hub.routes = [&c](const NodeId& peer) {
    return c.strand.call([&] { return stream_routes(c, peer); });
  };
  hub.make_tls = std::bind_front(&StreamTls::make, std::make_shared<StreamTls>(c.clock));
  hub.servers[LogStreams::kName] = std::bind_front(&LogStreams::serve, c.log_streams.get());
  c.streams = std::make_unique<StreamHub>(std::move(hub), c.stopping.get_token());
}

}  // namespace shoal::node
