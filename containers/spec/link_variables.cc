#include "containers/spec/link_variables.h"

#include <algorithm>
#include <compare>
#include <cstdint>
#include <set>
#include <string_view>

#include "base/types/strings.h"
#include "model/port.h"

namespace shoal::worker {
namespace {

// Each port takes about 200 bytes, and execve() usually accepts 2 MiB.
constexpr size_t kMaxLinkedPorts = 8192;

struct LinkedPort {
  bool not_tcp = false;  // TCP sorts first
  std::string_view protocol;
  uint32_t number = 0;

  friend auto operator<=>(const LinkedPort&, const LinkedPort&) = default;
};

std::string variable_name(std::string_view text) {
  std::string out = to_uppercase(text);
  std::ranges::replace(out, '-', '_');
  return out;
}

Result<std::set<LinkedPort>> linked_ports(const LinkedContainer& linked) {
  std::set<LinkedPort> out;
  for (const std::string& text : linked.ports) {
    const auto spec = parse_port_spec(text);
    if (!spec) continue;  // an image may expose anything
    const std::string_view protocol = manager::to_string(spec->protocol);
    for (uint32_t number = spec->port.first; number <= spec->port.last; ++number) {
      out.insert({protocol != "tcp", protocol, number});
    }
    if (out.size() <= kMaxLinkedPorts) continue;
    return invalid_argument("cannot link to " + linked.alias + ": it exposes more than " +
                            std::to_string(kMaxLinkedPorts) +
                            " ports; use a user-defined network instead of --link");
  }
  return out;
}

}  // namespace

Result<std::vector<std::string>> link_variables(const std::string& parent,
                                                const LinkedContainer& linked) {
  const std::set<LinkedPort> ports = SHOAL_TRY(linked_ports(linked));
  const std::string alias = variable_name(linked.alias);
  std::vector<std::string> out;
  const auto add = [&](const std::string& name, const std::string& value) {
    out.push_back(alias + name + "=" + value);
  };
  const auto url = [&](const LinkedPort& port) {
    return std::string(port.protocol) + "://" + linked.address + ":" + std::to_string(port.number);
  };
  const auto name_of = [](const LinkedPort& port) {
    return "_PORT_" + std::to_string(port.number) + "_" + variable_name(port.protocol);
  };
  if (!ports.empty()) add("_PORT", url(*ports.begin()));
  LinkedPort first;  // of the current run of consecutive ports
  for (const LinkedPort& port : ports) {
    const std::string name = name_of(port);
    add(name, url(port));
    add(name + "_ADDR", linked.address);
    add(name + "_PORT", std::to_string(port.number));
    add(name + "_PROTO", std::string(port.protocol));
    if (!ports.contains({port.not_tcp, port.protocol, port.number - 1})) first = port;
    if (first == port || ports.contains({port.not_tcp, port.protocol, port.number + 1})) continue;
    const std::string range = name_of(first);
    add(range + "_START", url(first));
    add(range + "_PORT_START", std::to_string(first.number));
    add(range + "_END", url(port));
    add(range + "_PORT_END", std::to_string(port.number));
  }
  add("_NAME", "/" + parent + "/" + linked.alias);
  const std::string env_prefix = alias + "_ENV_";
  for (const std::string& variable : linked.env) {
    if (variable.starts_with("HOME=") || variable.starts_with("PATH=")) continue;
    out.push_back(env_prefix + variable);
  }
  return out;
}

}  // namespace shoal::worker
