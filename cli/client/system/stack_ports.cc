#include "cli/client/system/stack_ports.h"

#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/types/strings.h"
#include "model/port.h"
#include "model/quote.h"

namespace shoal::cli {
namespace {

struct ServiceOfStackFile {
  std::set<std::string> published;
  std::map<std::string, Ip> addresses;  // by the key of a label
};

// The client prints one value on each line, and indents the name of a service by two spaces.
std::vector<ServiceOfStackFile> services_in_stack_config(std::string_view config) {
  std::vector<ServiceOfStackFile> out;
  for (const std::string_view line : split(config, '\n')) {
    if (line.find_first_not_of(' ') == 2) out.emplace_back();
    const size_t colon = line.find(": ");
    if (out.empty() || colon == std::string_view::npos) continue;
    const std::string key(trim(line.substr(0, colon), " -"));
    const std::string value(trim(line.substr(colon + 2), " \"'"));
    if (key == "published") out.back().published.insert(value);
    if (const Result<Ip> address = Ip::parse(value)) out.back().addresses.emplace(key, *address);
  }
  return out;
}

std::string address_label_of(uint32_t port) {
  return "shoal.publish." + std::to_string(port) + ".ip";
}

// The client's warning names no service, so each service with that port needs a label.
bool is_bound_by_label(const std::vector<ServiceOfStackFile>& services, uint32_t port,
                       const Ip& address) {
  bool bound = false;
  for (const ServiceOfStackFile& service : services) {
    if (!service.published.contains(std::to_string(port))) continue;
    const auto label = service.addresses.find(address_label_of(port));
    if (label == service.addresses.end()) return false;
    bound = bound || label->second == address;
  }
  return bound;
}

Status check_dropped_address(std::string_view mapping,
                             const std::vector<ServiceOfStackFile>& services) {
  const std::string problem = "the port " + quote_input(mapping) +
                              " would listen on every address, because Docker's client drops its "
                              "address: remove the address from the port, ";
  const Result<PortSpec> spec = parse_port_spec(mapping);
  if (!spec || !spec->host_ip || !spec->host) {
    return invalid_argument(problem +
                            "give it a published port, and add shoal.publish.PORT.ip=ADDRESS to "
                            "the service's deploy.labels");
  }
  if (spec->host_ip->is_unspecified()) return ok_status();
  for (uint32_t port = spec->host->first; port <= spec->host->last; ++port) {
    if (is_bound_by_label(services, port, *spec->host_ip)) continue;
    return invalid_argument(problem + "and add " + address_label_of(port) + "=" +
                            spec->host_ip->str() + " to the service's deploy.labels");
  }
  return ok_status();
}

}  // namespace

Status check_dropped_addresses(std::string_view log, std::string_view config) {
  constexpr std::string_view kWarning = "ignoring IP-address (";
  const std::vector<ServiceOfStackFile> services = services_in_stack_config(config);
  for (std::string_view line : split(log, '\n')) {
    const size_t at = line.find(kWarning);
    if (at == std::string_view::npos) continue;
    line.remove_prefix(at + kWarning.size());
    SHOAL_TRY(check_dropped_address(line.substr(0, line.find(')')), services));
  }
  return ok_status();
}

}  // namespace shoal::cli
