#include "containers/endpoints/container_attachments.h"

#include <algorithm>
#include <tuple>

#include "containers/endpoints/container_project.h"
#include "containers/table/container.h"
#include "model/container/ipv6_option.h"
#include "model/spec/ipv6_sysctls.h"

namespace shoal::worker {
namespace {

bool is_gateway(const std::string& host) { return host.ends_with("host-gateway"); }

// The first attachment has the container's DNS settings. Only links belong to one network.
void share_names(const containers::Attachment& first, common::EndpointSpec& to) {
  common::NameSettings names = first.spec().names();
  *names.mutable_links() = to.names().links();
  *to.mutable_names() = std::move(names);
}

// Returns the network that publishes a container's ports in Docker's order. All overlays use one
// gateway endpoint, so the first of them stands for the others.
size_t best_publisher(const Attachments& all, const NetworkCalls& networks, size_t otherwise) {
  std::vector<std::tuple<int64_t, bool, NetworkRank, size_t>> candidates;
  size_t first_overlay = all.size();
  for (size_t i = 0; i < all.size(); ++i) {
    const Result<FoundNetwork> found = networks.find_network(all[i].network());
    if (!found || !found->publishes) continue;
    // Another network would open the ports on addresses that the first one keeps closed.
    const auto binding = found->options.find("com.docker.network.bridge.host_binding_ipv4");
    if (candidates.empty() && binding != found->options.end() && binding->second != "0.0.0.0") {
      return i;
    }
    const bool overlay = found->driver == "overlay";
    if (overlay) first_overlay = std::min(first_overlay, i);
    candidates.emplace_back(-int64_t{all[i].spec().gateway_priority()}, overlay,
                            NetworkRank{0, false, found->gateways.size() > 1, found->name},
                            overlay ? first_overlay : i);
  }
  if (candidates.empty()) return otherwise;
  return std::get<size_t>(*std::min_element(candidates.begin(), candidates.end()));
}

}  // namespace

Attachments attachments_of(const containers::ContainerSpec& spec) {
  Attachments out(spec.networks().begin(), spec.networks().end());
  if (out.empty()) out.emplace_back().set_network(kDefaultNetwork);
  return out;
}

bool may_lack_ports(const containers::ContainerSpec& spec) {
  return spec.client_settings().contains("NetworkMode") || is_task_spec(spec);
}

void take_out(Attachments& all, size_t index) {
  if (all.size() == 1) all.emplace_back().set_network(kNoneNetwork);
  if (index == 0) {
    share_names(all[0], *all[1].mutable_spec());
    all[1].mutable_spec()->mutable_ports()->MergeFrom(all[0].spec().ports());
  }
  all.erase(all.begin() + static_cast<ptrdiff_t>(index));
}

void replace_settings(const common::EndpointSpec& requested, common::EndpointSpec& spec) {
  std::vector<const google::protobuf::FieldDescriptor*> fields;
  common::EndpointSpec::GetReflection()->ListFields(requested, &fields);
  for (const google::protobuf::FieldDescriptor* field : fields) {
    if (field->is_repeated()) common::EndpointSpec::GetReflection()->ClearField(&spec, field);
  }
  spec.MergeFrom(requested);
}

control::AttachRequest request_of(const containers::Container& record, const Attachments& all,
                                  size_t index, uint32_t pid) {
  const containers::ContainerSpec& spec = record.spec();
  control::AttachRequest request;
  request.set_network(all[index].network());
  request.set_pid(pid);
  request.set_endpoint_id(all[index].endpoint_id());
  request.set_for_task(is_task_spec(spec));
  *request.mutable_spec() = all[index].spec();
  request.mutable_spec()->set_name(spec.name());
  request.mutable_spec()->mutable_names()->set_hostname(spec.hostname());
  request.mutable_spec()->clear_policy();
  if (record.has_policy()) *request.mutable_spec()->mutable_policy() = record.policy();
  for (const auto& [key, value] : compose_options(spec)) {
    (*request.mutable_spec()->mutable_driver_options())[key] = value;
  }
  if (container_disables_ipv6(spec)) {
    auto& options = *request.mutable_spec()->mutable_driver_options();
    manager::append_disable_ipv6(options[manager::kEndpointSysctlsOption]);
  }
  return request;
}

EndpointShare share_of(const containers::Container& record, const Attachments& all, size_t index) {
  const common::EndpointSpec spec = request_of(record, all, index, 0).spec();
  EndpointShare out;
  out.ports.assign(spec.ports().begin(), spec.ports().end());
  out.hosts.assign(spec.names().hosts().begin(), spec.names().hosts().end());
  out.ranked = record.ranks_networks();
  for (const common::Endpoint& endpoint : record.status().endpoints()) {
    std::ranges::copy(endpoint.ports(), std::back_inserter(out.earlier_bindings));
  }
  return out;
}

Attachments share_out(Attachments all, const NetworkCalls& networks, bool has_run, bool ranked) {
  const auto first_that = [&](bool FoundNetwork::* can) -> size_t {
    if (all.size() == 1 && !has_run) return 0;
    for (size_t i = 0; i < all.size(); ++i) {
      const auto found = networks.find_network(all[i].network());
      if (!found || (*found).*can) return i;  // The attach reports a missing network.
    }
    return has_run ? all.size() : 0;
  };
  const containers::Attachment first = all[0];
  // The networks of a task are chosen already.
  const bool chosen = !first.endpoint_id().empty();
  const bool has_ports = !chosen && !first.spec().ports().empty();
  const bool has_gateway = !chosen && std::ranges::any_of(first.spec().names().hosts(), is_gateway);
  size_t with_ports = has_ports ? first_that(&FoundNetwork::publishes) : 0;
  if (with_ports == all.size()) with_ports = first_that(&FoundNetwork::is_plugin);
  if (has_ports && ranked && all.size() > 1) with_ports = best_publisher(all, networks, with_ports);
  const size_t with_gateway = has_gateway ? first_that(&FoundNetwork::has_host) : 0;
  all[0].mutable_spec()->clear_ports();
  for (size_t i = 0; i < all.size(); ++i) {
    common::EndpointSpec& spec = *all[i].mutable_spec();
    if (i == with_ports) spec.mutable_ports()->MergeFrom(first.spec().ports());
    share_names(first, spec);
    if (i == with_gateway) continue;
    auto& hosts = *spec.mutable_names()->mutable_hosts();
    hosts.erase(std::remove_if(hosts.begin(), hosts.end(), is_gateway), hosts.end());
  }
  return all;
}

}  // namespace shoal::worker
