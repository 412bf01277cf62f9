#include "diagnose/observe/trace/workloads.h"

#include <algorithm>
#include <set>

#include "base/types/number.h"
#include "base/types/strings.h"
#include "containers/engine/containers.h"
#include "diagnose/observe/host.h"
#include "model/container/project.h"
#include "vxlan/netlink/dump.h"
#include "vxlan/plan/plan_handover.h"
#include "worker/host/publish/publish.h"

namespace shoal::diagnose {
namespace {

std::vector<worker::FloatingAddress> floating_holders(const worker::Worker& worker,
                                                      const NetworkId& network) {
  const std::vector<worker::FloatingAddress>* const holders = worker.lan().holders(network);
  return holders != nullptr ? *holders : std::vector<worker::FloatingAddress>();
}

using worker::OpenedNamespace;
using worker::SandboxEndpoint;
using worker::Scope;

constexpr int kMaxWorkloads = 16;
constexpr size_t kMaxReference = 512;
constexpr char kTaskIdLabel[] = "com.docker.swarm.task.id";

struct Member {
  manager::Endpoint endpoint;
  manager::Network network;
  std::string interface;
  bool gateway = false;
  std::string project{};
};

std::string label_of(const containers::Container& container, const char* key) {
  const auto found = container.spec().labels().find(key);
  return found == container.spec().labels().end() ? "" : found->second;
}

std::string encryption_of(const manager::NetworkSpec& spec) {
  if (spec.driver != "overlay" || !manager::is_encrypted(spec)) return "";
  return manager::is_by_esp(spec) ? "esp" : "tunnel";
}

bool has_address(const manager::Endpoint& endpoint, const Ip& address) {
  return std::ranges::count(endpoint.addresses, address, &Prefix::ip) != 0;
}

// Runs `work` on the strand, with the node's parts.
template <typename Work>
Status with_parts(const AgentContext& node, Work work) {
  return node.strand.call([&]() -> Status {
    const RunningParts parts = node.parts();
    if (parts.host == nullptr) return unavailable("shoald is starting or stopping: try again");
    work(parts);
    return ok_status();
  });
}

// The endpoint that serves the routing mesh is in the host's namespace, and is no workload's.
std::vector<const SandboxEndpoint*> attached_endpoints(const RunningParts& parts) {
  std::vector<const SandboxEndpoint*> out;
  for (const Scope scope : {Scope::kOverlay, Scope::kLocal}) {
    for (const auto& [id, endpoint] : parts.host->sandboxes().table().all(scope)) {
      if (endpoint.attached() && !endpoint.record.space.is_host()) out.push_back(&endpoint);
    }
  }
  return out;
}

manager::Network network_of(const RunningParts& parts, const NetworkId& id) {
  if (const manager::Network* local = parts.host->networks().book().network(id)) return *local;
  if (parts.worker != nullptr) {
    const auto& networks = parts.worker->worker().catalogue().networks();
    if (const auto found = networks.find(id); found != networks.end()) return *found->second;
  }
  return {.id = id};
}

// Only the kernel tells which namespace holds an endpoint of the gateway bridge.
Result<std::vector<Member>> members_of(const AgentContext& node, const OpenedNamespace& space) {
  vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open(space.fd));
  vxlan::NamespaceState inside;
  inside.links = SHOAL_TRY(vxlan::dump_links(socket));
  std::vector<Member> out;
  SHOAL_TRY(with_parts(node, [&](const RunningParts& parts) {
    const std::string key = worker::space_key(space.ref);
    for (const SandboxEndpoint* each : parts.host->sandboxes().table().in_namespace(key)) {
      const manager::Endpoint& endpoint = each->record.endpoint;
      Member member{endpoint, network_of(parts, endpoint.network_id), each->record.ifname};
      member.project = each->record.project;
      manager::NetworkSpec& spec = member.network.spec;
      if (spec.name.empty()) spec.name = each->record.network_name;
      if (const vxlan::Link* link = vxlan::find_interface(inside, endpoint.id)) {
        member.interface = link->name;
      }
      if (spec.driver != "host" && spec.driver != "null") out.push_back(std::move(member));
    }
    for (const manager::Endpoint& leg : parts.host->networks().legs()) {
      const vxlan::Link* link = inside.find_alias(vxlan::endpoint_alias(leg.id));
      if (link != nullptr)
        out.push_back({leg, network_of(parts, leg.network_id), link->name, true});
    }
  }));
  return out;
}

bool is_published_on_internal_networks(const std::vector<Member>& members) {
  bool published = false;
  bool internal = false;
  for (const Member& each : members) {
    const manager::NetworkSpec& spec = each.network.spec;
    if (!each.gateway && !spec.ingress && !spec.internal) return false;
    published = published || spec.ingress;
    internal = internal || spec.internal;
  }
  return published && internal;
}

bool is_hosts(const OpenedNamespace& space) { return vxlan::is_in_namespace(space.fd); }

Result<OpenedNamespace> namespace_of(const containers::Container& container) {
  if (container.status().state() != containers::ContainerStatus::RUNNING) {
    return not_found("container " + quote_input(container.spec().name()) + " is not running");
  }
  return worker::open_namespace({.pid = static_cast<int32_t>(container.status().pid())});
}

Status add_endpoints(const AgentContext& node, const OpenedNamespace& space,
                     agent::Workload& workload) {
  const std::vector<Member> members = SHOAL_TRY(members_of(node, space));
  for (const auto& [endpoint, network, interface, gateway, project] : members) {
    agent::WorkloadEndpoint& out = *workload.add_endpoints();
    out.set_id(endpoint.id.str());
    out.set_name(endpoint.spec.name);
    out.set_network_id(network.id.str());
    out.set_network_name(network.spec.name);
    out.set_driver(network.spec.driver);
    out.set_internal(network.spec.internal);
    out.set_ingress(network.spec.ingress);
    out.set_gateway(gateway);
    out.set_encryption(encryption_of(network.spec));
    if (!endpoint.spec.policy.empty()) workload.set_has_policy(true);
    out.set_mac(endpoint.mac.str());
    out.set_interface(interface);
    for (const Prefix& address : endpoint.addresses) out.add_addresses(address.str());
    for (const std::string& alias : endpoint.spec.aliases) out.add_aliases(alias);
    if (!project.empty()) out.add_aliases(project_tag(project));
    for (const std::string& port : endpoint.ports) out.add_ports(port);
    for (const manager::Subnet& subnet : network.subnets) out.add_subnets(subnet.prefix.str());
  }
  workload.set_handle(workload.id());
  return ok_status();
}

Result<agent::Workload> describe_container(const AgentContext& node,
                                           const containers::Container& container) {
  const containers::ContainerStatus& status = container.status();
  agent::Workload out;
  out.set_task_id(label_of(container, kTaskIdLabel));
  out.set_service_id(label_of(container, "com.docker.swarm.service.id"));
  out.set_service_name(label_of(container, "com.docker.swarm.service.name"));
  out.set_kind(out.task_id().empty() ? agent::Workload::CONTAINER : agent::Workload::TASK);
  out.set_id(container.id());
  out.set_name(container.spec().name());
  const std::string state = to_lowercase(containers::ContainerStatus::State_Name(status.state()));
  out.set_state(status.paused() ? "paused" : state);
  out.set_health(status.health());
  out.set_exit_code(status.exit_code());
  out.set_network_mode(container.spec().network_mode());
  for (const std::string& port : container.image_ports()) {
    if (port.ends_with("/udp") || port.ends_with("/sctp")) continue;
    out.add_exposed_tcp_ports(leading_number<uint32_t>(port).value_or(0));
  }
  if (const Result<OpenedNamespace> space = namespace_of(container)) {
    SHOAL_TRY(add_endpoints(node, *space, out));
    return out;
  }
  for (const auto& attachment : container.spec().networks()) {
    const auto known = status.networks().find(attachment.network());
    agent::WorkloadEndpoint& endpoint = *out.add_endpoints();
    endpoint.set_network_name(attachment.network());
    if (known == status.networks().end()) continue;
    endpoint.set_network_id(known->second.id());
    endpoint.set_network_name(known->second.name());
    endpoint.set_driver(known->second.driver());
  }
  return out;
}

Result<agent::Workload> describe_attachment(const AgentContext& node,
                                            const worker::Attachment& record) {
  agent::Workload out;
  out.set_kind(agent::Workload::ENDPOINT);
  out.set_id(record.endpoint.id.str());
  out.set_name(record.endpoint.spec.name);
  const Result<OpenedNamespace> space = worker::open_namespace(record.space);
  out.set_state(space ? "attached" : "exited");
  if (!space) return out;
  if (is_hosts(*space)) out.set_network_mode("host");
  SHOAL_TRY(add_endpoints(node, *space, out));
  return out;
}

class WorkloadMatch {
 public:
  WorkloadMatch(const agent::DescribeWorkloadRequest& request, std::optional<Ip> address)
      : request_(request), address_(address) {}

  bool by_prefix = false;

  bool operator()(const containers::Container& container) const {
    const std::string task = label_of(container, kTaskIdLabel);
    return names(container.spec().name(), container.id()) || (!task.empty() && names("", task)) ||
           (!task.empty() && task == request_.task_id());
  }
  bool holds_floating(const RunningParts& parts, const manager::Endpoint& endpoint) const {
    if (!address_ || parts.worker == nullptr) return false;
    return std::ranges::any_of(floating_holders(parts.worker->worker(), endpoint.network_id),
                               [&](const worker::FloatingAddress& holder) {
                                 return holder.address == address_ &&
                                        holder.endpoint == endpoint.id;
                               });
  }
  bool operator()(const manager::Endpoint& endpoint) const {
    return names(endpoint.spec.name, endpoint.id.str()) ||
           (address_ && has_address(endpoint, *address_));
  }

 private:
  bool names(const std::string& name, const std::string& id) const {
    const std::string& wanted = request_.reference();
    return !wanted.empty() && (by_prefix ? id.starts_with(wanted) : name == wanted || id == wanted);
  }

  const agent::DescribeWorkloadRequest& request_;
  std::optional<Ip> address_;
};

// Returns one endpoint for each namespace that matches.
Result<std::vector<worker::Attachment>> find_attachments(const AgentContext& node,
                                                         const WorkloadMatch& matches) {
  std::vector<worker::Attachment> out;
  SHOAL_TRY(with_parts(node, [&](const RunningParts& parts) {
    std::set<std::string> seen;
    for (const SandboxEndpoint* each : attached_endpoints(parts)) {
      const manager::Endpoint& endpoint = each->record.endpoint;
      if (out.size() < kMaxWorkloads &&
          (matches(endpoint) || matches.holds_floating(parts, endpoint)) &&
          seen.insert(worker::space_key(each->record.space)).second) {
        out.push_back(each->record);
      }
    }
  }));
  return out;
}

// Endpoints can be traced while containerd is stopped. A stopped container comes last.
std::vector<containers::Container> list_containers(const AgentContext& node) {
  containers::ListRequest request;
  request.set_all(true);
  Result<containers::ListResponse> listed = node.containers.reports().list(request);
  if (!listed) return {};
  std::vector<containers::Container> out(
      std::make_move_iterator(listed->mutable_containers()->begin()),
      std::make_move_iterator(listed->mutable_containers()->end()));
  std::ranges::stable_partition(out, [](const containers::Container& container) {
    return container.status().state() == containers::ContainerStatus::RUNNING;
  });
  return out;
}

bool owns(const containers::Container& container, const worker::Attachment& record) {
  return container.status().state() == containers::ContainerStatus::RUNNING &&
         record.space.pid > 0 &&
         container.status().pid() == static_cast<uint32_t>(record.space.pid);
}

void add_local_owner(const RunningParts& parts, const manager::Endpoint& endpoint,
                     const HostPort& wanted, TraceSubject& subject) {
  for (const std::string& text : endpoint.ports) {
    const Result<worker::PortBinding> binding = worker::parse_port_binding(text);
    if (binding && binding->host.first <= wanted.port && wanted.port <= binding->host.last) {
      subject.published_ports.push_back(wanted.port);
    }
  }
  if (!has_address(endpoint, wanted.ip)) return;
  subject.owners.push_back({endpoint.network_id, network_of(parts, endpoint.network_id).spec.name,
                            wanted.ip, endpoint.spec.name, endpoint.mac, endpoint.id});
}

void add_cluster_facts(const worker::Worker& cluster, const std::vector<HostPort>& addresses,
                       TraceSubject& subject) {
  for (const auto& [id, each] : cluster.catalogue().nodes()) {
    if (!each.addresses.data_path) continue;
    subject.nodes[*each.addresses.data_path] = each.description.hostname;
  }
  const auto is_wanted = [&](const Ip& address) {
    return std::ranges::count(addresses, address, &HostPort::ip) != 0;
  };
  for (const TracedEndpoint& own : subject.endpoints) {
    if (own.driver != "overlay") continue;
    const std::vector<worker::EndpointRecord> peers =
        cluster.peers().endpoints().records(own.network);
    for (const worker::FloatingAddress& holder : floating_holders(cluster, own.network)) {
      if (!is_wanted(holder.address)) continue;
      const auto peer = std::ranges::find(peers, holder.endpoint_mac, &worker::EndpointRecord::mac);
      if (!holder.local && peer == peers.end()) continue;
      subject.owners.push_back({own.network, own.network_name, holder.address, holder.name,
                                holder.mac, holder.endpoint,
                                holder.local ? std::nullopt : std::optional(peer->vtep)});
    }
    for (const worker::EndpointRecord& peer : peers) {
      for (const Ip& ip : peer.ips) {
        if (!is_wanted(ip)) continue;
        subject.owners.push_back(
            {own.network, own.network_name, ip, peer.name, peer.mac, {}, peer.vtep});
      }
    }
  }
  for (const auto& [id, service] : cluster.catalogue().services()) {
    for (const auto& port : service->ports) {
      if (std::ranges::count(addresses, port.published, &HostPort::port) == 0) continue;
      subject.published_ports.push_back(port.published);
    }
    for (const auto& network : service->networks) {
      const auto own = std::ranges::find(subject.endpoints, network.id, &TracedEndpoint::network);
      if (own == subject.endpoints.end() || own->ingress) continue;
      for (const Ip& vip : network.vips) {
        if (is_wanted(vip)) subject.services[vip] = service->name;
      }
    }
  }
}

// Sets the namespace and the name.
Result<OpenedWorkload> open_handle(const AgentContext& node, const std::string& handle) {
  OpenedWorkload out;
  if (!is_id(handle)) {
    containers::InspectRequest request;
    request.set_container(handle);
    const containers::InspectResponse found = SHOAL_TRY(node.containers.reports().inspect(request));
    out.space = SHOAL_TRY(namespace_of(found.container()));
    out.subject.name = found.container().spec().name();
    out.is_container = true;
    return out;
  }
  std::optional<worker::Attachment> record;
  SHOAL_TRY(with_parts(node, [&](const RunningParts& parts) {
    const SandboxEndpoint* found = parts.host->sandboxes().table().find(EndpointId(handle));
    if (found != nullptr && found->attached()) record = found->record;
  }));
  if (!record) return not_found("this host has no endpoint " + handle);
  out.space = SHOAL_TRY(worker::open_namespace(record->space));
  out.subject.name = record->endpoint.spec.name;
  return out;
}

}  // namespace

Result<agent::DescribeWorkloadResponse> describe_workload(
    const AgentContext& node, const agent::DescribeWorkloadRequest& request) {
  const size_t size =
      request.reference().size() + request.task_id().size() + request.address().size();
  if (size == 0 || size > kMaxReference) {
    return invalid_argument("expected a name, an ID or an address of 1 to 512 characters");
  }
  std::optional<Ip> address;
  if (!request.address().empty()) address = SHOAL_TRY(Ip::parse(request.address()));
  const std::vector<containers::Container> all = list_containers(node);
  agent::DescribeWorkloadResponse out;
  out.set_hostname(read_hostname());
  WorkloadMatch matches(request, address);
  for (const bool by_prefix : {false, true}) {
    matches.by_prefix = by_prefix;
    std::vector<worker::Attachment> attachments = SHOAL_TRY(find_attachments(node, matches));
    for (const containers::Container& container : all) {
      const size_t owned = std::erase_if(
          attachments, [&](const worker::Attachment& record) { return owns(container, record); });
      if ((owned == 0 && !matches(container)) || out.workloads_size() == kMaxWorkloads) continue;
      agent::Workload workload = SHOAL_TRY(describe_container(node, container));
      *out.add_workloads() = std::move(workload);
    }
    for (const worker::Attachment& record : attachments) {
      if (out.workloads_size() == kMaxWorkloads) break;
      agent::Workload workload = SHOAL_TRY(describe_attachment(node, record));
      *out.add_workloads() = std::move(workload);
    }
    if (!out.workloads().empty()) break;
  }
  return out;
}

Result<OpenedWorkload> open_workload(const AgentContext& node, const std::string& handle,
                                     const std::vector<HostPort>& addresses) {
  if (handle.empty() || handle.size() > kMaxReference) {
    return invalid_argument("expected the handle of a workload");
  }
  OpenedWorkload out = SHOAL_TRY(open_handle(node, handle));
  TraceSubject& subject = out.subject;
  const worker::NamespaceRef& ref = out.space.ref;
  subject.hostname = read_hostname();
  subject.run_dir = node.settings.run_dir;
  if (!is_hosts(out.space)) {
    const std::string path =
        ref.path.empty() ? "/proc/" + std::to_string(ref.pid) + "/ns/net" : ref.path;
    subject.command_prefix = "nsenter --net=" + shell_word(path) + " ";
  }
  worker::SpaceNames names;
  const std::vector<Member> members = SHOAL_TRY(members_of(node, out.space));
  const bool has_own_name = std::ranges::any_of(members, [](const Member& each) {
    const bool of_task = each.network.spec.ingress || !each.endpoint.task_id.empty();
    return of_task && !each.endpoint.spec.names.links.empty();
  });
  for (const Member& member : members) {
    const manager::NetworkSpec& spec = member.network.spec;
    subject.endpoints.push_back({member.endpoint.id, member.network.id, spec.name, spec.driver,
                                 encryption_of(spec), spec.internal, spec.ingress,
                                 member.endpoint.addresses, member.endpoint.mac,
                                 (spec.ingress || member.gateway) && has_own_name});
    if (!member.gateway) worker::add_names(names, member.endpoint, member.network);
  }
  out.names.own_upstreams = names.resolver.servers;
  SHOAL_TRY(with_parts(node, [&](const RunningParts& parts) {
    const worker::SandboxResolvers& resolvers = parts.host->sandboxes().resolvers();
    out.names.resolver_port = resolvers.listening_port(ref);
    out.names.shared_resolver = out.names.resolver_port != resolvers.port(ref);
    out.names.host_upstreams = parts.host->configured_upstreams();
    subject.confined =
        is_published_on_internal_networks(members) &&
        !parts.host->networks().gwbridge().has_outgoing_rules(worker::space_key(ref));
    const std::vector<const SandboxEndpoint*> locals = attached_endpoints(parts);
    const std::vector<manager::Endpoint> legs = parts.host->networks().legs();
    for (const HostPort& wanted : addresses) {
      for (const SandboxEndpoint* each : locals) {
        add_local_owner(parts, each->record.endpoint, wanted, subject);
      }
      for (const manager::Endpoint& leg : legs) add_local_owner(parts, leg, wanted, subject);
    }
    if (parts.worker != nullptr) add_cluster_facts(parts.worker->worker(), addresses, subject);
  }));
  return out;
}

}  // namespace shoal::diagnose
