// Serves the service External: validates each request, chooses the driver, and passes the request
// to worker::ExternalEndpoints on the strand.
#include "api/backend/attachments.h"
#include "api/backend/external_view.h"
#include "api/backend/routes.h"
#include "manager/security/data_key.h"
#include "model/quote.h"
#include "model/rules/rules.h"
#include "model/wire/checks.h"
#include "model/wire/common_wire.h"
#include "worker/assembly/worker.h"
#include "worker/host/local/local_networks.h"
#include "worker/host/local/templates.h"
#include "worker/sandbox/external/external_endpoints.h"

namespace shoal::api {
namespace {

constexpr size_t kMaxOwnerField = 255;  // bytes, as are the next two
constexpr size_t kMaxReference = 1024;
constexpr size_t kMaxNetnsPath = 4095;

Result<worker::EndpointOwner> read_owner(const external::Owner& owner) {
  if (owner.runtime().empty() || owner.key().empty()) {
    return invalid_argument("the owner of an endpoint needs a runtime and a key");
  }
  SHOAL_TRY(manager::wire::text(owner.runtime(), "the owner's runtime", kMaxOwnerField));
  SHOAL_TRY(manager::wire::text(owner.group(), "the owner's group", kMaxOwnerField));
  SHOAL_TRY(manager::wire::text(owner.key(), "the owner's key", kMaxOwnerField));
  return worker::EndpointOwner{owner.runtime(), owner.group(), owner.key()};
}

Status check_netns_path(const std::string& path) {
  if (path.starts_with('/') && path.size() <= kMaxNetnsPath && path.find('\0') == path.npos) {
    return ok_status();
  }
  return invalid_argument("invalid network namespace " + quote_input(path) +
                          ": expected an absolute path");
}

template <typename Names>
Result<worker::EndpointNames> read_names(const Names& names) {
  SHOAL_TRY(manager::wire::count(static_cast<size_t>(names.aliases_size()), "aliases",
                                 manager::wire::kMaxList));
  return worker::EndpointNames{names.name(), {names.aliases().begin(), names.aliases().end()}};
}

Result<worker::AttachRequest> read_settings(const external::Owner& owner,
                                            const external::Settings& settings) {
  worker::AttachRequest out;
  out.owner = SHOAL_TRY(read_owner(owner));
  if (settings.network().empty()) return invalid_argument("specify a network");
  out.network = settings.network();
  common::EndpointSpec spec;
  *spec.mutable_addresses() = settings.addresses();
  spec.set_mac(settings.mac());
  out.spec = SHOAL_TRY(manager::wire::from_wire(spec));
  out.spec.ports = SHOAL_TRY(read_ports(settings.ports()));
  worker::EndpointNames names = SHOAL_TRY(read_names(settings));
  out.spec.name = std::move(names.name);
  out.spec.aliases = std::move(names.aliases);
  return out;
}

Result<worker::AttachRequest> read_attach(const external::ConnectExternalRequest& request) {
  worker::AttachRequest out = SHOAL_TRY(read_settings(request.owner(), request.settings()));
  SHOAL_TRY(check_netns_path(request.netns()));
  out.space.path = request.netns();
  out.ifname = request.ifname();
  return out;
}

Result<worker::AttachRequest> read_attach(const external::ReserveExternalRequest& request) {
  worker::AttachRequest out = SHOAL_TRY(read_settings(request.owner(), request.settings()));
  if (!out.spec.ports.empty()) {
    return invalid_argument("a reserved endpoint cannot publish ports: its runtime does that");
  }
  out.handed_over = true;
  return out;
}

Result<worker::ExternalUpdate> read_update(const external::UpdateExternalRequest& request) {
  worker::ExternalUpdate out;
  if (!request.netns().empty()) SHOAL_TRY(check_netns_path(request.netns()));
  if (request.has_netns()) out.netns = request.netns();
  if (request.has_names()) out.names = SHOAL_TRY(read_names(request.names()));
  out.disable_ipv6 = request.disable_ipv6();
  if (request.has_reference()) {
    out.reference =
        SHOAL_TRY(manager::wire::text(request.reference(), "the reference", kMaxReference));
  }
  return out;
}

Status check_local_network(const manager::NetworkSpec& spec) {
  SHOAL_TRY(worker::check_attachable(spec));
  if (spec.driver != "host" && spec.driver != "null" && spec.name != worker::kGwbridgeName) {
    return ok_status();
  }
  return invalid_argument("cannot connect a container of another runtime to network " + spec.name +
                          ": choose an overlay, bridge, macvlan or ipvlan network");
}

// Every method except serve() runs on the strand, while the host's parts run.
class ExternalService {
 public:
  explicit ExternalService(ExternalContext context) : context_(std::move(context)) {}

  // `handle` returns an error unless it takes over the reply.
  template <typename Request, typename Response>
  void serve(const Request& request, const Reply<Response>& reply,
             Status (ExternalService::*handle)(const Request&, const Reply<Response>&)
                 const) const {
    context_.strand.post([this, &request, reply, handle] {
      const Status taken = running() ? (this->*handle)(request, reply) : Status(stopping_error());
      if (!taken) reply(taken.error());
    });
  }

  template <typename Request, typename Response>
  Status attach(const Request& request, const Reply<Response>& reply) const {
    worker::AttachRequest asked = SHOAL_TRY(read_attach(request));
    asked.deadline = attach_deadline(context_.clock, reply.deadline());
    worker::SwarmNetworks& swarm = parts().local->swarm_networks();
    const std::optional<manager::Network> swarm_scoped = swarm.find(asked.network);
    const manager::Network* network = swarm_scoped ? &*swarm_scoped : nullptr;
    if (network == nullptr) network = SHOAL_TRY(find_local(asked.network));
    if (network != nullptr && asked.handed_over) {
      return invalid_argument("network " + network->spec.name + " has the driver " +
                              network->spec.driver + ": dockerd can use only overlay networks");
    }
    const auto scope = network != nullptr ? worker::Scope::kLocal : worker::Scope::kOverlay;
    const auto run = std::bind_front(&worker::ExternalEndpoints::attach, &endpoints(), scope);
    if (swarm_scoped) {
      swarm.attach(*swarm_scoped, false, std::move(asked), run, answer_with_endpoint(reply));
    } else {
      run(std::move(asked), answer_with_endpoint(reply));
    }
    return ok_status();
  }

  Status update(const external::UpdateExternalRequest& request,
                const Reply<external::UpdateExternalResponse>& reply) const {
    const worker::EndpointOwner owner = SHOAL_TRY(read_owner(request.owner()));
    worker::ExternalUpdate changes = SHOAL_TRY(read_update(request));
    endpoints().update(owner, std::move(changes), answer_with_endpoint(reply));
    return ok_status();
  }

  Status release(const external::ReleaseExternalRequest& request,
                 const Reply<external::ReleaseExternalResponse>& reply) const {
    const worker::EndpointOwner owner = SHOAL_TRY(read_owner(request.owner()));
    endpoints().release(owner, [reply](const Status& released) {
      if (!released) return reply(released.error());
      reply(external::ReleaseExternalResponse());
    });
    return ok_status();
  }

  Status list(const external::ListExternalRequest& request,
              const Reply<external::ListExternalResponse>& reply) const {
    const external::Owner& owner = request.owner();
    describe(endpoints().list({owner.runtime(), owner.group(), owner.key()}), reply);
    return ok_status();
  }

  Status check(const external::CheckExternalRequest& request,
               const Reply<external::CheckExternalResponse>& reply) const {
    if (request.network().empty()) return invalid_argument("specify a network");
    const manager::Network* const local = SHOAL_TRY(find_local(request.network()));
    const manager::Network network =
        SHOAL_TRY(local != nullptr ? Result<manager::Network>(*local)
                                   : find_usable_overlay(request.network()));
    external::CheckExternalResponse response;
    response.set_network_id(network.id.str());
    response.set_driver(network.spec.driver);
    for (const manager::Subnet& subnet : network.subnets) response.add_subnets(subnet.prefix.str());
    response.set_internal(network.spec.internal);
    reply(std::move(response));
    return ok_status();
  }

 private:
  const Parts& parts() const { return context_.parts; }
  bool running() const { return parts().require_running() && parts().local != nullptr; }
  worker::ExternalEndpoints& endpoints() const { return parts().local->sandboxes().external(); }

  // The result is null if only the cluster can have the network.
  Result<const manager::Network*> find_local(const std::string& network) const {
    if (parts().local->is_local_network(network)) {
      const manager::Network* const found = SHOAL_TRY(parts().local->book().find_network(network));
      SHOAL_TRY(check_local_network(found->spec));
      return found;
    }
    if (parts().worker == nullptr) {
      return no_cluster().wrap("this host has no network " + quote_input(network));
    }
    if (parts().locked) return manager::locked_error();
    return static_cast<const manager::Network*>(nullptr);
  }

  Result<manager::Network> find_usable_overlay(const std::string& reference) const {
    const worker::Worker& worker = *parts().worker;
    Result<manager::Network> network = worker.catalogue().find_network(reference);
    if (network && network->is_removed()) network = not_found("no such network: " + reference);
    if (network && !network->spec.attachable) return manager::not_attachable_error(network->spec);
    if (worker.driver().reaches_managers()) return network;
    return unavailable("cannot allocate addresses on network " + quote_input(reference) +
                       " because no manager is reachable: see `shoal status`");
  }

  ExternalFacts facts_of(worker::Attachment record) const {
    const NetworkId& id = record.endpoint.network_id;
    const manager::Network* network = parts().local->book().network(id);
    ExternalFacts facts;
    if (network == nullptr && parts().worker != nullptr) {
      const auto& overlays = parts().worker->catalogue().networks();
      if (const auto found = overlays.find(id); found != overlays.end()) {
        network = found->second.get();
      }
    }
    facts.internal = network != nullptr && network->spec.internal;
    if (network != nullptr) {
      for (const manager::Subnet& subnet : network->subnets) facts.subnets.push_back(subnet.prefix);
    }
    // A bridge network has its own default route, and an internal one must not report any.
    const bool own_route = network != nullptr && network->spec.driver == "bridge";
    if (!facts.internal && !own_route) {
      facts.gateway_endpoint = parts().local->gwbridge().leg_id(worker::space_key(record.space));
    }
    facts.record = std::move(record);
    return facts;
  }

  template <typename Response>
  void describe(std::vector<worker::Attachment> records, const Reply<Response>& reply) const {
    std::vector<ExternalFacts> all;
    bool blocks = false;
    for (worker::Attachment& record : records) {
      blocks = blocks || !record.handed_over;
      all.push_back(facts_of(std::move(record)));
    }
    auto answer = [all = std::move(all), run_dir = context_.run_dir, reply] {
      Response response;
      for (const ExternalFacts& facts : all) {
        if constexpr (std::is_same_v<Response, external::ListExternalResponse>) {
          *response.add_endpoints() = describe_external(facts, run_dir);
        } else {
          *response.mutable_endpoint() = describe_external(facts, run_dir);
        }
      }
      reply(std::move(response));
    };
    if (!blocks) return answer();
    // That thread writes resolv.conf, so it never reads half a file.
    parts().after_name_files(std::move(answer));
  }

  template <typename Response>
  worker::ExternalEndpoints::Done answer_with_endpoint(const Reply<Response>& reply) const {
    return [this, reply](const Result<worker::Attachment>& record) {
      if (!record) return reply(record.error());
      if (parts().local == nullptr) return reply(worker::left_open());
      describe({*record}, reply);
    };
  }

  const ExternalContext context_;
};

}  // namespace

void add_external_routes(Routes& routes, const ExternalContext& context) {
  const auto service = std::make_shared<const ExternalService>(context);
  const auto add = [&]<typename Request, typename Response>(
                       const rpc::Method<Request, Response>& method,
                       Status (ExternalService::*handle)(const Request&, const Reply<Response>&)
                           const) {
    routes.add(method, [service, handle](const Request& request, const Reply<Response>& reply) {
      service->serve(request, reply, handle);
    });
  };
  add(rpc::kConnectExternal, &ExternalService::attach);
  add(rpc::kReserveExternal, &ExternalService::attach);
  add(rpc::kUpdateExternal, &ExternalService::update);
  add(rpc::kReleaseExternal, &ExternalService::release);
  add(rpc::kListExternal, &ExternalService::list);
  add(rpc::kCheckExternal, &ExternalService::check);
}

}  // namespace shoal::api
