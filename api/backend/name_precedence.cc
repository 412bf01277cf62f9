#include "api/backend/name_precedence.h"

#include "base/runtime/system_ports.h"
#include "base/types/error_reason.h"
#include "base/types/format.h"
#include "model/quote.h"
#include "proto/control.pb.h"
#include "worker/assembly/worker.h"
#include "worker/host/local/local_networks.h"

namespace shoal::api {
namespace {

// This host's own objects must stay usable while the managers have no quorum.
constexpr std::chrono::seconds kNameLookupTimeout{2};
// Lists print this much of an ID, and no name matches it by chance.
constexpr size_t kListedIdLength = 12;
constexpr std::chrono::milliseconds kArrivalPoll{5};
constexpr std::chrono::seconds kArrivalTimeout{5};

Result<bool> after_failed_lookup(const std::string& reference, const Error& error) {
  if (error.code == ErrorClass::kNotFound || reference.size() >= kListedIdLength) return false;
  if (error.code == ErrorClass::kConflict) return error;
  return unavailable("cannot tell whether " + quote_input(reference) +
                     " is a name in the cluster or the beginning of an ID on this host (" +
                     error.message + "): use at least 12 characters of the ID");
}

// `local_id` is empty if several networks of this host match.
Result<bool> names_cluster_network(const std::string& reference, const std::string& local_id,
                                   const Result<control::InspectNetworkResponse>& found) {
  if (!found) return after_failed_lookup(reference, found.error());
  if (found->network().spec().name() == reference) return true;
  if (found->network().id() == local_id) return false;
  return invalid_argument("network ID prefix " + quote_input(reference) +
                          " is ambiguous: use a longer prefix or the name")
      .because(ErrorReason::kAmbiguousPrefix);
}

void find_network_name(Strand& strand, const Parts& parts, const std::string& reference,
                       const NamedInCluster& done) {
  if (!parts.local->is_local_network(reference)) return done(false);
  const auto own = parts.local->book().find_network(reference);
  const std::string id = own ? (*own)->id.str() : "";
  if (own && ((*own)->spec.name == reference || id == reference)) return done(false);
  control::InspectNetworkRequest request;
  request.set_network(reference);
  parts.manager->call(
      rpc::kInspectNetwork, std::move(request),
      std::chrono::system_clock::now() + kNameLookupTimeout,
      [&strand, reference, id, done](const auto& found, const std::string&) {
        strand.post([done, named = names_cluster_network(reference, id, found)] { done(named); });
      });
}

bool is_taken_for_prefix(const Parts& parts, const std::string& name) {
  if (!parts.require_running() || parts.local == nullptr || parts.worker == nullptr) return false;
  // Every creation of a network asks this, and a search by name reads the whole catalogue.
  const auto& networks = parts.worker->catalogue().networks();
  const auto next = networks.lower_bound(NetworkId(name));
  const bool begins_an_id = next != networks.end() && next->first.view().starts_with(name);
  if (!begins_an_id && !parts.local->is_local_network(name)) return false;
  const auto known = parts.worker->catalogue().find_network(name);
  if (known) return known->spec.name != name;
  return known.error().reason == ErrorReason::kAmbiguousPrefix ||
         parts.local->is_local_network(name);
}

void poll_for_name(Strand& strand, const Parts& parts, const std::string& name, Instant deadline,
                   const std::function<void()>& done) {
  const Instant now = SystemClock().now();
  if (now >= deadline || !is_taken_for_prefix(parts, name)) return done();
  const std::shared_ptr<Timer> timer = strand.make_timer();
  timer->wake_at(now + kArrivalPoll, [&strand, &parts, name, deadline, done, timer] {
    poll_for_name(strand, parts, name, deadline, done);
  });
}

}  // namespace

void find_endpoint_name(Strand& strand, const Parts& parts, const std::string& network,
                        const std::string& endpoint, const NamedInCluster& done) {
  if (parts.manager == nullptr || parts.local == nullptr || parts.worker == nullptr) {
    return done(false);
  }
  NetworkId only;
  if (!network.empty()) {
    const auto overlay = parts.worker->catalogue().find_network(network);
    if (!overlay || parts.local->is_local_network(network)) return done(false);
    only = overlay->id;
  }
  const auto own = parts.local->sandboxes().table().lookup(std::nullopt, only, network, endpoint);
  if (!own) return done(false);
  const manager::Endpoint& match = (*own)->record.endpoint;
  if (match.spec.name == endpoint || match.id.view() == endpoint ||
      !match.id.view().starts_with(endpoint)) {
    return done(false);
  }
  control::InspectEndpointRequest request;
  request.set_network(only.str());
  request.set_endpoint(endpoint);
  parts.manager->call(rpc::kInspectEndpoint, std::move(request),
                      std::chrono::system_clock::now() + kNameLookupTimeout,
                      [&strand, endpoint, done](const auto& found, const std::string&) {
                        const Result<bool> named =
                            found ? Result<bool>(found->endpoint().spec().name() == endpoint)
                                  : after_failed_lookup(endpoint, found.error());
                        strand.post([done, named] { done(named); });
                      });
}

void find_name_of_call(Strand& strand, const Parts& parts, const rpc::Call& call,
                       const NamedInCluster& done) {
  if (parts.manager == nullptr || parts.local == nullptr) return done(false);
  const auto by_network = [&](const auto& request) {
    find_network_name(strand, parts, request.network(), done);
  };
  switch (call.method) {
    case rpc::MethodId::kRemoveNetwork:
      return by_network(rpc::request_of<control::RemoveNetworkRequest>(call));
    case rpc::MethodId::kUpdateNetwork:
      return by_network(rpc::request_of<control::UpdateNetworkRequest>(call));
    case rpc::MethodId::kInspectNetwork:
      return by_network(rpc::request_of<control::InspectNetworkRequest>(call));
    case rpc::MethodId::kListEndpoints:
      return by_network(rpc::request_of<control::ListEndpointsRequest>(call));
    case rpc::MethodId::kInspectEndpoint: {
      const auto& request = rpc::request_of<control::InspectEndpointRequest>(call);
      if (!request.network().empty()) return by_network(request);
      return find_endpoint_name(strand, parts, "", request.endpoint(), done);
    }
    default:
      return done(false);
  }
}

void answer_when_name_resolves(Strand& strand, const Parts& parts,
                               const std::shared_ptr<rpc::Call>& call) {
  if (call->method != rpc::MethodId::kCreateNetwork) return;
  const std::string name = rpc::request_of<control::CreateNetworkRequest>(*call).spec().name();
  if (!is_taken_for_prefix(parts, name)) return;
  call->done = [&strand, &parts, name, weak = std::weak_ptr(call),
                done = std::move(call->done)](const Status& status) {
    if (!status) return done(status);
    // `done` reads the call's notice, so the call must outlive the wait.
    strand.post([&strand, &parts, name, done, kept = weak.lock()] {
      poll_for_name(strand, parts, name, SystemClock().now() + kArrivalTimeout,
                    [done, kept] { done(ok_status()); });
    });
  };
}

Status check_unambiguous_network(const Parts& parts, const std::string& reference) {
  if (parts.local == nullptr || parts.worker == nullptr) return ok_status();
  const auto own = parts.local->book().find_network(reference);
  if (!own || (*own)->spec.name != reference || (*own)->spec.swarm_scope) return ok_status();
  const auto other = parts.worker->catalogue().find_network(reference);
  if (!other || other->spec.name != reference) return ok_status();
  return invalid_argument(format("network {} is ambiguous: use the ID {} for the cluster's {} "
                                 "network, or {} for this host's {} network",
                                 quote_input(reference), other->id.str(), other->spec.driver,
                                 (*own)->id.str(), (*own)->spec.driver))
      .because(ErrorReason::kAmbiguousPrefix);
}

Status check_service_networks(const Parts& parts, const rpc::Call& call) {
  const bool creates = call.method == rpc::MethodId::kCreateService;
  if (!creates && call.method != rpc::MethodId::kUpdateService) return ok_status();
  if (parts.local == nullptr || parts.worker == nullptr) return ok_status();
  const services::ServiceSpec& spec =
      creates ? rpc::request_of<control::CreateServiceRequest>(call).spec()
              : rpc::request_of<control::UpdateServiceRequest>(call).spec();
  for (const services::NetworkUse& use : spec.task().networks()) {
    const std::string& name = use.network_id();
    const auto own = parts.local->book().find_network(name);
    if (!own || (*own)->spec.name != name) continue;
    const auto other = parts.worker->catalogue().find_network(name);
    if (!other || other->spec.name == name || other->id.view() == name) continue;
    return not_found("network " + quote_input(name) +
                     " exists only on this host, so a service cannot use it: create one with "
                     "`shoal network create -d overlay`");
  }
  return ok_status();
}

}  // namespace shoal::api
