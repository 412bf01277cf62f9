#include "containers/endpoints/container_links.h"

#include <algorithm>
#include <set>
#include <string_view>

#include "containers/spec/link_variables.h"
#include "containers/table/container.h"
#include "model/container/name_rules.h"
#include "model/quote.h"

namespace shoal::worker {
namespace {

constexpr char kLinkNetwork[] = "bridge";

std::string name_of_variable(const std::string& variable) {
  return variable.substr(0, variable.find('='));
}

// Returns the environment without the variables that the container's own links added.
std::vector<std::string> env_without_links(const Container& container) {
  const auto& added = container.record.status().link_variables();
  const std::set<std::string> names(added.begin(), added.end());
  std::vector<std::string> env = container.process.env;
  std::erase_if(env,
                [&](const auto& variable) { return names.contains(name_of_variable(variable)); });
  return env;
}

// Returns the variables of the image and the user, without those that the runtime sets.
std::vector<std::string> env_for_links(const Container& container) {
  const auto& own = container.spec().env();
  std::vector<std::string> env = env_without_links(container);
  std::erase_if(env, [&](const std::string& variable) {
    const bool automatic =
        variable.starts_with("HOSTNAME=") || (container.spec().tty() && variable == "TERM=xterm");
    return automatic && std::find(own.begin(), own.end(), variable) == own.end();
  });
  return env;
}

std::vector<std::string> ports_for_links(const containers::Container& record) {
  std::vector<std::string> ports(record.image_ports().begin(), record.image_ports().end());
  ports.insert(ports.end(), record.spec().exposed().begin(), record.spec().exposed().end());
  for (const containers::Attachment& attachment : record.spec().networks()) {
    ports.insert(ports.end(), attachment.spec().ports().begin(), attachment.spec().ports().end());
  }
  return ports;
}

}  // namespace

Status ContainerLinks::resolve(containers::ContainerSpec& spec) {
  for (containers::Attachment& attachment : *spec.mutable_networks()) {
    if (attachment.spec().names().links().empty()) continue;
    if (!networks_.is_same_network(attachment.network(), kLinkNetwork)) continue;
    for (std::string& text : *attachment.mutable_spec()->mutable_names()->mutable_links()) {
      const std::string target = text.substr(0, text.find(':'));
      const std::string alias = text.substr(text.find(':') + 1);
      if (networks_.find_endpoint(kLinkNetwork, target)) continue;
      const auto linked = table_.find(target);
      if (!linked && linked.error().code != ErrorClass::kNotFound) return linked.error();
      if (!linked) {
        return not_found("could not get container for link " + quote_input(text) +
                         ": No such container: " + quote_input(target) + ": create it first");
      }
      const std::lock_guard lock(table_.mutex());
      const std::string& name = (*linked)->spec().name();
      if (name != target) {
        std::string resolved = name;
        if (alias != (*linked)->id()) resolved.append(":").append(alias);
        text = std::move(resolved);
      }
      SHOAL_TRY(parse_link(text));
    }
  }
  return ok_status();
}

// `bridge` is the id of the default bridge.
Result<std::vector<std::string>> ContainerLinks::link_variables_of(const ContainerPtr& of,
                                                                   const std::string& link,
                                                                   const std::string& bridge) {
  const LinkSpec parsed = SHOAL_TRY(parse_link(link));
  const auto found = table_.find(parsed.endpoint);
  const std::lock_guard lock(table_.mutex());
  // As in Docker, the link ends when the linked container is removed.
  if (!found || (*found)->spec().name() != parsed.endpoint) return std::vector<std::string>();
  const Container& other = **found;
  if (!other.is_running()) {
    return conflict("Cannot link to a non running container: " + parsed.endpoint +
                    ": start it first");
  }
  for (const common::Endpoint& endpoint : other.record.status().endpoints()) {
    if (endpoint.network_id() != bridge || endpoint.addresses().empty()) continue;
    const std::string& address = endpoint.addresses(0);
    return link_variables(of->spec().name(), {parsed.alias, address.substr(0, address.find('/')),
                                              ports_for_links(other.record), env_for_links(other)});
  }
  return conflict("Cannot link to " + parsed.endpoint +
                  ", as it does not belong to the default network: run `shoal network connect "
                  "bridge " +
                  parsed.endpoint + "`");
}

// The container's own variables take precedence.
Result<bool> ContainerLinks::update_variables(const ContainerPtr& of) {
  std::vector<std::string> linked;
  for (const containers::Attachment& attachment : of->spec().networks()) {
    if (attachment.spec().names().links().empty()) continue;
    if (!networks_.is_same_network(attachment.network(), kLinkNetwork)) continue;
    const FoundNetwork bridge = SHOAL_TRY(networks_.find_network(kLinkNetwork));
    for (const std::string& link : attachment.spec().names().links()) {
      const auto variables = SHOAL_TRY(link_variables_of(of, link, bridge.id));
      linked.insert(linked.end(), variables.begin(), variables.end());
    }
  }
  {
    const std::lock_guard lock(table_.mutex());
    auto& stored = *of->record.mutable_status()->mutable_link_variables();
    if (linked.empty() && stored.empty()) return false;
    std::vector<std::string> env = env_without_links(*of);
    std::set<std::string> present;
    for (const std::string& variable : env) present.insert(name_of_variable(variable));
    // Earlier names stay, because containerd has the earlier variables until the spec is updated.
    std::set<std::string> added(stored.begin(), stored.end());
    for (const std::string& variable : linked) {
      if (!present.insert(name_of_variable(variable)).second) continue;
      added.insert(name_of_variable(variable));
      env.push_back(variable);
    }
    stored.Assign(added.begin(), added.end());
    of->process.env = std::move(env);
    of->rootfs.clear();  // so that use_space() updates the spec, even for the first start
  }
  return true;
}

}  // namespace shoal::worker
