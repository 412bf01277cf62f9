#include "node/host/interim_beacons.h"

#include <algorithm>
#include <map>

#include "node/identity/tunnel_key.h"
#include "worker/assembly/adapters.h"
#include "worker/dataplane/client/beacon_keys.h"
#include "worker/dataplane/wire/codec.h"

namespace shoal::node {

std::unique_ptr<InterimBeacons> InterimBeacons::start(const std::string& state_dir, Duration hold,
                                                      const Clock& clock) {
  namespace dataplane = worker::dataplane;
  // The worker reads these files again, and reports their errors.
  const Result<crypto::SecretKey> secret = load_tunnel_key(state_dir);
  if (!secret) return nullptr;
  const auto loaded = worker::StateDirectory::load(state_dir);
  if (!loaded || !loaded->cluster) return nullptr;

  const NodeId& self = loaded->cluster->cluster.node.id;
  std::map<NodeId, manager::Node> nodes;
  for (const manager::Node& node : loaded->cluster->assignments.nodes) nodes.emplace(node.id, node);
  const dataplane::PresenceRequest request =
      dataplane::SetBeacons{self, dataplane::BeaconKeys(self, *secret).targets(nodes)};

  auto beacons = std::make_unique<InterimBeacons>();
  beacons->sender_.renew(clock.now() + std::min(hold, kLongest));
  if (!beacons->sender_.handle({dataplane::encode(request)})) return nullptr;
  beacons->sender_.release();
  return beacons;
}

}  // namespace shoal::node
