#include "api/libnetwork/inventory.h"

#include <algorithm>

#include "api/backend/project_aliases.h"
#include "base/types/ip.h"

namespace shoal::api::libnetwork {
namespace {

constexpr int kNetworksFileVersion = 1;

}  // namespace

std::string DockerEndpoint::address(bool v6) const {
  if (record.interfaces().empty()) return {};
  for (const std::string& each : record.interfaces(0).addresses()) {
    if ((each.find(':') != std::string::npos) == v6) return each;
  }
  return {};
}

bool DockerEndpoint::has_address(const std::string& ip) const {
  const Result<Ip> wanted = Ip::parse(ip.substr(0, ip.find('/')));
  if (!wanted) return false;
  const Result<Prefix> own = Prefix::parse(address(!wanted->is_v4()));
  return own && own->ip == *wanted;
}

bool DockerEndpoint::was_created_by(const std::string& instance) const {
  return key().starts_with(instance + "/");
}

external::Owner make_owner(const std::string& network, const std::string& instance,
                           uint64_t random) {
  external::Owner owner;
  owner.set_runtime("docker");
  owner.set_group(network);
  owner.set_key(instance + "/" + std::to_string(random));
  return owner;
}

Result<NetworkView> parse_network_view(const JsonInput& json) {
  NetworkView view;
  view.name = json["Name"].string();
  for (const auto& [container, member] : json["Containers"].members()) {
    // Docker lists an endpoint without a container as "ep-ID".
    view.members[member["EndpointID"].string()] = {container.starts_with("ep-") ? "" : container,
                                                   member["Name"].string()};
  }
  SHOAL_TRY(json.status());
  if (view.name.empty()) return data_loss("dockerd described a network without a name");
  return view;
}

Result<std::map<std::string, external::UpdateExternalRequest::Names>> parse_container_names(
    const JsonInput& json) {
  std::string name = json["Name"].string();
  if (name.starts_with('/')) name.erase(0, 1);
  std::map<std::string, std::string> labels;
  for (const auto& [key, value] : json["Config"]["Labels"].members()) labels[key] = value.string();
  std::map<std::string, external::UpdateExternalRequest::Names> out;
  for (const auto& [network, settings] : json["NetworkSettings"]["Networks"].members()) {
    const std::string endpoint = settings["EndpointID"].string();
    if (endpoint.empty()) continue;
    auto& names = out[endpoint];
    names.set_name(name);
    for (const std::string& alias : project_aliases(labels)) names.add_aliases(alias);
    // Docker 25 moved the short ID and the hostname from Aliases to DNSNames.
    for (const char* field : {"Aliases", "DNSNames"}) {
      for (const std::string& alias : settings[field].strings()) {
        if (alias != name && std::ranges::count(names.aliases(), alias) == 0) {
          names.add_aliases(alias);
        }
      }
    }
  }
  SHOAL_TRY(json.status());
  return out;
}

DockerNetwork* Inventory::find_network(const std::string& id) {
  const auto found = networks.find(id);
  return found == networks.end() ? nullptr : &found->second;
}

DockerNetwork* Inventory::find_pool(const std::string& pool) {
  for (auto& [id, network] : networks) {
    if (!pool.empty() && (network.pool_v4 == pool || network.pool_v6 == pool)) return &network;
  }
  return nullptr;
}

DockerEndpoint* Inventory::find_endpoint(const std::string& docker_id) {
  for (auto& [key, endpoint] : endpoints) {
    if (!docker_id.empty() && endpoint.record.reference() == docker_id) return &endpoint;
  }
  return nullptr;
}

std::vector<std::string> Inventory::networks_of(const std::string& dockerd) const {
  std::vector<std::string> ids;
  for (const auto& [id, network] : networks) {
    if (network.dockerd == dockerd) ids.push_back(id);
  }
  return ids;
}

bool Inventory::is_unsettled(const std::string& dockerd) const {
  for (const auto& [id, network] : networks) {
    if (network.dockerd == dockerd && !network.confirmed) return true;
  }
  return std::ranges::any_of(endpoints, [&](const auto& item) {
    if (item.second.named) return false;
    const auto network = networks.find(item.second.network());
    return network != networks.end() && network->second.dockerd == dockerd;
  });
}

void Inventory::merge(const external::ListExternalResponse& listed, Instant now) {
  for (const external::Endpoint& record : listed.endpoints()) {
    // Docker stores an endpoint before it calls Join, which sets the namespace.
    endpoints.try_emplace(record.owner().key(),
                          DockerEndpoint{record, now, !record.netns().empty()});
  }
}

Inventory::Differences Inventory::compare(const std::string& network_id,
                                          const std::optional<NetworkView>& view,
                                          const std::string& instance, Instant asked) {
  Differences out;
  DockerNetwork* const network = find_network(network_id);
  if (network == nullptr) return out;
  // Whatever Docker touched after `asked` may be newer than the view.
  const auto is_conclusive = [asked](bool confirmed, Instant touched) {
    return touched + (confirmed ? Duration() : Duration(kCreationGrace)) <= asked;
  };
  if (view && !network->confirmed) {
    network->confirmed = true;
    network->touched = asked;
  }
  out.network_is_gone = !view && is_conclusive(network->confirmed, network->touched);
  for (auto& [key, endpoint] : endpoints) {
    if (endpoint.network() != network_id) continue;
    if (view && view->members.contains(endpoint.record.reference())) {
      const NetworkView::Member& member = view->members.at(endpoint.record.reference());
      endpoint.released = false;
      endpoint.named = member.name == endpoint.container || member.name == endpoint.record.name();
      if (!endpoint.named && !member.container.empty()) out.unnamed.push_back(member.container);
      continue;
    }
    endpoint.named = false;
    // A dockerd that has exited cannot complete what it began.
    const bool complete = endpoint.confirmed || !endpoint.was_created_by(instance);
    if (out.network_is_gone || is_conclusive(complete, endpoint.touched)) {
      out.abandoned.push_back(endpoint.record.owner());
    }
  }
  return out;
}

std::string encode_networks(const std::map<std::string, DockerNetwork>& networks) {
  Value list = Value::array();
  for (const auto& [id, network] : networks) {
    list.push(
        Value::object({{"id", id},
                       {"dockerd", network.dockerd},
                       {"overlay", network.overlay},
                       {"by_option", network.by_option},
                       {"pool_v4", network.pool_v4},
                       {"pool_v6", network.pool_v6},
                       {"subnets", Value::Array(network.subnets.begin(), network.subnets.end())}}));
  }
  return Value::object({{"version", kNetworksFileVersion}, {"networks", list}}).json(2) + "\n";
}

Result<std::map<std::string, DockerNetwork>> decode_networks(std::string_view text, Instant now) {
  const JsonInput json = SHOAL_TRY(JsonInput::parse(text));
  if (const int64_t version = json["version"].int64(); version != kNetworksFileVersion) {
    const std::string message = "unsupported format version " + std::to_string(version);
    if (version < kNetworksFileVersion) return data_loss(message);
    return unimplemented("a newer shoald stored Docker's networks: " + message);
  }
  std::map<std::string, DockerNetwork> networks;
  for (const JsonInput& item : json["networks"].items()) {
    DockerNetwork& network = networks[item["id"].string()];
    network.id = item["id"].string();
    network.dockerd = item["dockerd"].string();
    network.overlay = item["overlay"].string();
    network.by_option = item["by_option"].boolean();
    network.pool_v4 = item["pool_v4"].string();
    network.pool_v6 = item["pool_v6"].string();
    network.subnets = item["subnets"].strings();
    network.touched = now;
  }
  SHOAL_TRY(json.status());
  return networks;
}

}  // namespace shoal::api::libnetwork
