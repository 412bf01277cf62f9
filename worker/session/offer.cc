#include "worker/session/offer.h"

#include <map>
#include <set>

#include "model/wire/service_messages.h"

namespace shoal::worker {
namespace {

manager::PartPtr encode_offered(const Assignments& lists) {
  dispatch::ManagerMessage message;
  *message.mutable_assignments() = manager::wire::assignments_to_wire(lists);
  return manager::wire::to_part(message);
}

void add_identity_parts(const std::vector<IdentityPtr>& identities, manager::PartList& out) {
  std::map<NetworkId, std::map<EndpointId, IdentityPtr>> networks;
  for (const IdentityPtr& each : identities) networks[each->network][each->id] = each;
  for (const auto& [network, sorted] : networks) {
    Assignments part;
    part.reset_identities.push_back(network);
    for (const auto& [id, identity] : sorted) {
      if (part.identities.size() == manager::kIdentitiesPerMessage) {
        out.push_back(encode_offered(std::exchange(part, {})));
      }
      part.identities.push_back(*identity);
    }
    out.push_back(encode_offered(part));
  }
}

}  // namespace

manager::PartList offerable_parts(const Catalogue& catalogue, const Catalogue::Content& content) {
  manager::SharedParts::Objects objects;
  for (const manager::Node& node : content.nodes) objects.nodes.push_back(&node);
  for (const NetworkPtr& network : content.networks) objects.networks.push_back(network.get());
  for (const ServicePtr& view : content.services) objects.services.push_back(view.get());
  manager::SharedParts shared(encode_offered);
  shared.refresh(objects, SIZE_MAX);
  manager::PartList out = shared.parts();
  add_identity_parts(content.identities, out);
  Assignments own;
  for (const auto& [id, file] : catalogue.files()) own.files.push_back(*file);
  for (const auto& [id, endpoint] : catalogue.endpoints()) own.endpoints.push_back(endpoint);
  for (const auto& [id, task] : catalogue.tasks()) own.tasks.push_back(task);
  manager::add_own_parts(std::move(own), encode_offered, out);
  if (out.size() > manager::kMaxOfferedParts) out.resize(manager::kMaxOfferedParts);
  return out;
}

std::string digests_of(const manager::PartList& offer) {
  std::string out;
  for (const manager::PartPtr& part : offer) out.append(part->digest.begin(), part->digest.end());
  return out;
}

Status add_confirmed_parts(const manager::PartList& offer, dispatch::ManagerMessage& message) {
  if (!message.assignments().uses_offer()) return ok_status();
  const auto& positions = message.assignments().outdated_parts();
  const std::set<size_t> outdated(positions.begin(), positions.end());
  for (size_t i = 0; i < offer.size(); ++i) {
    if (outdated.contains(i) || message.MergeFromString(offer[i]->bytes)) continue;
    return invalid_argument("the confirmed part " + std::to_string(i) + " is malformed");
  }
  return ok_status();
}

}  // namespace shoal::worker
