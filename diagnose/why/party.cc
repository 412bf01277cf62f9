#include "diagnose/why/party.h"

#include <algorithm>

#include "base/codec/text.h"
#include "diagnose/why/application.h"
#include "model/container/project.h"
#include "model/services.h"

namespace shoal::diagnose::why {
namespace {

constexpr size_t kMaxTaskReasons = 5;

void put_ipv4_first(std::vector<std::string>& addresses) {
  std::ranges::stable_partition(
      addresses, [](const std::string& each) { return each.find(':') == std::string::npos; });
}

std::string networks_text(const Party& party) {
  if (party.network_mode == "host") return "the host's network";
  std::vector<std::string> names;
  names.reserve(party.networks.size());
  for (const Membership& network : party.networks) names.push_back(network.name);
  if (names.empty()) return "no network";
  return (names.size() == 1 ? "the network " : "the networks ") + list_text(names);
}

bool has_fixed_network(const Party& party) {
  return party.network_mode == "host" || party.network_mode == "none";
}

// The default bridge has no DNS, so joining it would not make a name resolve.
bool can_join(const Party& party, const Membership& network, const Party& member) {
  if (has_fixed_network(party) || has_fixed_network(member)) return false;
  if (network.driver == "overlay") return party.managed || network.attachable;
  return !party.managed && party.node == member.node && network.name != "bridge";
}

std::string join_command(const Party& party, const std::string& network,
                         const std::string& alias = "") {
  const bool long_form = party.managed && !alias.empty();
  const std::string flag =
      party.managed || alias.empty() ? "" : "--alias " + shell_word(alias) + " ";
  const std::string arguments =
      flag + shell_word(long_form ? "name=" + network + ",alias=" + alias : network) + " " +
      shell_word(party.name);
  if (party.managed) return "`shoal service update --network-add " + arguments + "` on a manager";
  if (party.attached) {
    return "`shoal attach --netns " + shell_word("endpoint:" + party.name) + " --name " +
           shell_word(party.name) + " " + flag + shell_word(network) + "` on " + party.node;
  }
  return "`shoal network connect " + arguments + "` on " + party.node;
}

// One party joins a network of the other.
struct NetworkJoin {
  const Party* party = nullptr;  // null if neither can
  std::string network{};
  std::string alias{};  // The destination needs it on a new network.
};

// An alias is valid on one network only, so a client that uses one goes to that network.
NetworkJoin choose_join(const Party& source, const Party& destination, std::string asked) {
  if (asked.starts_with("tasks.")) asked.erase(0, asked.find('.') + 1);
  std::string alias;
  for (const Membership& network : destination.networks) {
    const auto is_asked = [&](const std::string& name) { return equal_ignoring_case(name, asked); };
    const bool by_alias =
        !is_asked(destination.name) && std::ranges::any_of(network.aliases, is_asked);
    if (!by_alias && !asked.ends_with("." + network.name)) continue;
    if (can_join(source, network, destination)) return {&source, network.name};
    alias = asked;
  }
  for (const Membership& network : source.networks) {
    if (can_join(destination, network, source)) return {&destination, network.name, alias};
  }
  for (const Membership& network : destination.networks) {
    if (alias.empty() && can_join(source, network, destination)) return {&source, network.name};
  }
  return {nullptr, "", alias};
}

std::string networks_change(const Party& party, const NetworkJoin& join) {
  const std::string prefix = project_of_party(party) + "_";
  const bool own = join.network.starts_with(prefix);
  std::string change =
      "add `" + join.network.substr(own ? prefix.size() : 0) + "` to its `networks`";
  // A service is on the default network only while it lists no other.
  if (std::ranges::count(party.networks, prefix + "default", &Membership::name) != 0)
    change += ", and list `default` there too";
  if (!own) change += ". If the file lacks that network, declare it with `external: true`";
  if (!join.alias.empty()) change += ". Give the service the alias `" + join.alias + "` there";
  return change;
}

std::string connect_remedy(const Party& source, const Party& destination, const NetworkJoin& join) {
  if (destination.network_mode == "host") {
    return "Connect to an address of " +
           (destination.node.empty() ? "its node" : destination.node) + " instead, because " +
           destination.label + " uses the host's network.";
  }
  if (source.network_mode == "host") {
    return "Publish a port of " + destination.label + " and connect to the host, or recreate " +
           source.label + " with `--network NETWORK`.";
  }
  for (const Party* const party : {&source, &destination}) {
    if (party->network_mode != "none") continue;
    return "Recreate " + party->label + " with `--network NETWORK` instead of `--network none`.";
  }
  if (join.party != nullptr)
    return "Run " + join_command(*join.party, join.network, join.alias) + ".";
  const bool local = !source.managed && !destination.managed && source.node == destination.node;
  return std::string("Create a network with `shoal network create -d ") +
         (local ? "bridge" : "overlay --attachable") + " shared`. Then run " +
         join_command(source, "shared") + ", and " +
         join_command(destination, "shared", join.alias) + ".";
}

std::string task_text(const control::ListedTask& listed, bool state_known) {
  const services::Task& task = listed.task();
  const std::string name = "Task " + (task.slot() != 0 ? short_name_of(listed) : task.id()) +
                           (listed.node().empty() ? "" : " on " + listed.node());
  if (!state_known) return name + " exists, but is not ready for connections.";
  if (is_started(listed) && task.desired() > static_cast<uint32_t>(manager::TaskState::kRunning)) {
    return name + " is stopping.";
  }
  const auto state = static_cast<manager::TaskState>(task.status().state());
  const std::string& message = task.status().message();
  return name + " is in the state " + std::string(manager::name_of(state)) +
         (message.empty() ? "." : ": " + message);
}

}  // namespace

Party party_of(const Directory& directory, const Located& located) {
  const agent::Workload& workload = located.workload;
  Party out{.label = label_of(workload),
            .name = workload.name(),
            .node = directory.hostname(located.node_id),
            .network_mode = workload.network_mode(),
            .managed = workload.kind() == agent::Workload::TASK,
            .attached = workload.state() == "attached"};
  if (const Catalog::Service* const service = directory.service(workload.service_id())) {
    out.name = service->name();
  }
  for (const agent::WorkloadEndpoint& endpoint : workload.endpoints()) {
    if (endpoint.ingress() || endpoint.gateway()) continue;
    const Catalog::Network* const overlay = directory.network(endpoint.network_id());
    Membership network{endpoint.network_id(), endpoint.network_name(),
                       overlay != nullptr ? "overlay" : endpoint.driver(),
                       overlay == nullptr || overlay->attachable()};
    for (const std::string& each : endpoint.addresses()) {
      network.addresses.push_back(without_length(each));
    }
    put_ipv4_first(network.addresses);
    network.subnets.assign(endpoint.subnets().begin(), endpoint.subnets().end());
    network.aliases.assign(endpoint.aliases().begin(), endpoint.aliases().end());
    if (network.name == "host" || network.name == "none") {
      out.network_mode = network.name;
    } else {
      out.networks.push_back(std::move(network));
    }
  }
  return out;
}

Party party_of(const Directory& directory, const Catalog::Service& service) {
  Party out{.label = "service " + service.name(), .name = service.name(), .managed = true};
  for (const Catalog::ServiceNetwork& each : service.networks()) {
    const Catalog::Network* const network = directory.network(each.id());
    if (network == nullptr || network->ingress()) continue;
    out.networks.push_back({each.id(),
                            network->name(),
                            "overlay",
                            network->attachable(),
                            {each.vips().begin(), each.vips().end()}});
    put_ipv4_first(out.networks.back().addresses);
    out.networks.back().aliases.assign(each.aliases().begin(), each.aliases().end());
  }
  return out;
}

std::string project_of_party(const Party& party) {
  for (const Membership& network : party.networks) {
    std::string project = tagged_project(network.aliases);
    if (!project.empty()) return project;
  }
  return {};
}

const Membership* shared_network(const Party& source, const Party& destination) {
  // Each host has its own macvlan and ipvlan networks, which may be one segment of the LAN.
  const auto on_lan = [](const Membership& each) { return each.driver.ends_with("vlan"); };
  for (const Membership& ours : source.networks) {
    for (const Membership& theirs : destination.networks) {
      const bool in_scope = theirs.driver == "overlay" || source.node == destination.node;
      if (ours.id == theirs.id && in_scope) return &theirs;
      if (on_lan(ours) && on_lan(theirs) && !ours.subnets.empty() &&
          ours.subnets == theirs.subnets) {
        return &theirs;
      }
    }
  }
  return nullptr;
}

Party only_at(Party party, const std::string& address) {
  const auto elsewhere = [&](const Membership& each) {
    return std::ranges::count(each.addresses, address) == 0;
  };
  if (!std::ranges::all_of(party.networks, elsewhere)) std::erase_if(party.networks, elsewhere);
  return party;
}

bool is_within(const std::vector<std::string>& subnets, const std::string& address) {
  const Result<Ip> ip = Ip::parse(address);
  return ip && std::ranges::any_of(subnets, [&](const std::string& text) {
           const Result<Prefix> subnet = Prefix::parse(text);
           return subnet && subnet->contains(*ip);
         });
}

Hop unreachable_address(const Party& source, const Party& destination, const std::string& address) {
  Hop hop = no_shared_network(source, destination, address);
  if (const Membership* const shared = shared_network(source, destination)) {
    Finding& finding = *hop.mutable_finding();
    finding.set_summary(capitalized(source.label) + " is not on the network where " +
                        destination.label + " has the address " + address + ".");
    finding.set_remedy("Connect to its name, or to its address on " + shared->name + ": " +
                       list_text(shared->addresses) + ".");
    finding.clear_compose_change();
    hop.set_detail(finding.summary());
  }
  return hop;
}

Hop no_shared_network(const Party& source, const Party& destination, const std::string& asked) {
  const NetworkJoin join = choose_join(source, destination, asked);
  FindingText text{
      .summary = capitalized(source.label) + " and " + destination.label + " share no network.",
      .remedy = connect_remedy(source, destination, join)};
  for (const Party* const party : {&source, &destination}) {
    text.evidence.push_back(capitalized(party->label) +
                            (party->node.empty() ? "" : " on " + party->node) + " is on " +
                            networks_text(*party) + ".");
    if (!party->node.empty() && std::ranges::count(text.nodes, party->node) == 0) {
      text.nodes.push_back(party->node);
    }
  }
  const auto is_local = [](const Membership& each) { return each.driver != "overlay"; };
  if (text.nodes.size() > 1 && std::ranges::any_of(source.networks, is_local) &&
      std::ranges::any_of(destination.networks, is_local)) {
    text.evidence.emplace_back("Only overlay networks span hosts.");
  }
  Finding finding = make_finding(Code::kNoSharedNetwork, std::move(text));
  if (join.party != nullptr && join.party->managed) {
    finding = about_service(finding, join.party->name, networks_change(*join.party, join));
  }
  return at_node(failed_hop("network", std::move(finding)), source.node);
}

Hop not_running(const Directory& directory, const Located& located, const std::string& hop) {
  const agent::Workload& workload = located.workload;
  const Party party = party_of(directory, located);
  const bool paused = workload.state() == "paused";
  const std::string name = shell_word(party.name);
  const std::string node = party.node;
  std::string remedy = "Read `shoal logs " + name + "` on " + node +
                       ", and start it with `shoal start " + name + "`.";
  if (party.managed)
    remedy = "Read the task's error in `shoal service ps --no-trunc " + name + "`.";
  if (paused) remedy = "Run `shoal unpause " + shell_word(workload.name()) + "` on " + node + ".";
  const bool exited = workload.state() == "exited" || workload.state() == "restarting";
  const std::string code = exited ? ", with exit code " + std::to_string(workload.exit_code()) : "";
  Hop out = at_node(
      failed_hop(hop, make_finding(Code::kNotRunning,
                                   {.summary = capitalized(party.label) + " on " + node +
                                               (paused ? " is paused." : " is not running."),
                                    .remedy = remedy,
                                    .evidence = {"Its state is " + workload.state() + code + "."},
                                    .nodes = {node}})),
      node);
  if (exited && workload.exit_code() != 0) {
    out.mutable_finding()->set_log_node_id(located.node_id);
    out.mutable_finding()->set_log_container(workload.id());
  }
  return out;
}

Hop node_down(const std::string& hostname, const std::string& label, const std::string& evidence) {
  return at_node(
      failed_hop("node",
                 error_finding(Code::kNodeDown,
                               {.summary = "The node " + hostname +
                                           (label.empty() ? "" : ", which runs " + label + ",") +
                                           " is down or cut off.",
                                .remedy = "Check that " + hostname +
                                          " is up and that shoald runs there. If so, run `shoal "
                                          "doctor` on it to find a blocked port.",
                                .evidence = {evidence},
                                .nodes = {hostname}})),
      hostname);
}

Hop no_healthy_task(const Directory& directory, const Catalog::Service& service) {
  const std::string name = shell_word(service.name());
  FindingText text{.summary = "Service " + service.name() + " has no healthy task.",
                   .remedy = "Fix what `shoal service ps --no-trunc " + name +
                             "` and `shoal service logs " + name + "` report on a manager."};
  std::string compose_change;
  bool wanted = false;
  services::Task crashed;
  services::Task stopping;
  for (const control::ListedTask& listed : directory.tasks_of(service)) {
    const auto state = static_cast<manager::TaskState>(listed.task().status().state());
    wanted = wanted || state == manager::TaskState::kFailed ||
             state == manager::TaskState::kRejected ||
             listed.task().desired() <= static_cast<uint32_t>(manager::TaskState::kRunning);
    if (state == manager::TaskState::kFailed && crashed.id().empty()) crashed = listed.task();
    if (is_started(listed) &&
        listed.task().desired() > static_cast<uint32_t>(manager::TaskState::kRunning)) {
      stopping = listed.task();
    }
    if (text.evidence.size() == kMaxTaskReasons) continue;
    text.evidence.push_back(task_text(listed, directory.has_leader()));
  }
  if (!stopping.status().container().empty()) {
    const auto fault =
        SymptomQuery(directory, stopping.node_id(), stopping.status().container()).as_server({});
    if (fault && fault->severity() == Finding::ERROR) return failed_hop("backends", *fault);
  }
  if (!directory.has_leader()) {
    text.evidence.push_back("The managers last sent no healthy task to " +
                            directory.hostname(directory.self()) + ".");
  } else if (!wanted &&
             stopping.desired() != static_cast<uint32_t>(manager::TaskState::kShutdown)) {
    text.evidence.insert(text.evidence.begin(), "No task of the service is meant to run.");
    text.remedy = "Check its replicas and constraints with `shoal service inspect " + name +
                  "`. To start a replica, run `shoal service scale " + name + "=1`.";
    compose_change = "check `deploy.replicas`, `deploy.placement` and `restart`";
  }
  Finding finding = about_service(make_finding(Code::kNoHealthyTask, std::move(text)),
                                  service.name(), compose_change, "If it should be running, ");
  finding.set_log_node_id(crashed.node_id());
  finding.set_log_container(crashed.status().container());
  return failed_hop("backends", std::move(finding));
}

Hop unknown_name(const Directory& directory, const std::string& name,
                 std::vector<std::string> evidence) {
  const std::vector<std::string> similar = near_names(directory, name);
  FindingText text{.summary = "No container, service or alias is named " + name + ".",
                   .remedy = "Check the name against `shoal ps` and `shoal service ls`.",
                   .evidence = std::move(evidence)};
  if (!similar.empty()) {
    text.evidence.push_back("Similar names: " + list_text(similar) + ".");
    text.remedy = "Did you mean " + similar.front() +
                  "? Otherwise, check the name against `shoal " + "ps` and `shoal service ls`.";
  }
  if (!directory.limitation().empty()) {
    text.summary = "No container, service or alias named " + name + " is visible from " +
                   directory.hostname(directory.self()) + ".";
    text.evidence.push_back(
        "Containers on other nodes were not searched: " + directory.limitation() + ".");
  }
  for (const Catalog::Node& node : directory.catalog().nodes()) {
    const std::string down = directory.down_evidence(node.id());
    if (down.empty()) continue;
    text.evidence.push_back(down + " Its names do not resolve.");
    break;
  }
  return failed_hop("dns", make_finding(Code::kUnknownName, std::move(text)));
}

}  // namespace shoal::diagnose::why
