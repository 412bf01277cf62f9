#include "api/view/endpoint_view.h"

#include "api/view/values.h"
#include "base/types/time.h"

namespace shoal::cli {
namespace {

std::string list_text(const google::protobuf::RepeatedPtrField<std::string>& list,
                      const char* separator) {
  std::string out;
  for (const std::string& item : list) out += (out.empty() ? "" : separator) + item;
  return out;
}

// What its resolver does for it, under the names of Docker's HostConfig and Config.
Value names_document(const common::NameSettings& names) {
  return Value::object({{"Hostname", names.hostname()},
                        {"Links", list_value(names.links())},
                        {"Dns", list_value(names.servers())},
                        {"DnsSearch", list_value(names.search())},
                        {"DnsOptions", list_value(names.options())},
                        {"ExtraHosts", list_value(names.hosts())}});
}

}  // namespace

Value endpoint_row(const common::Endpoint& endpoint, const std::string& network_name,
                   const std::string& hostname, bool full) {
  return Value::object(
      {{"ID", shown_id(endpoint.id(), full)},
       {"Name", endpoint.spec().name()},
       {"Network", network_name.empty() ? shown_id(endpoint.network_id(), full) : network_name},
       {"Node", hostname.empty() ? shown_id(endpoint.node_id(), full) : hostname},
       {"Addresses", list_text(endpoint.addresses(), ",")},
       {"MAC", endpoint.mac()},
       {"Aliases", list_text(endpoint.spec().aliases(), ",")},
       {"Ports", list_text(endpoint.ports(), ", ")}});
}

Value endpoint_document(const common::Endpoint& endpoint, const common::Network& network) {
  return Value::object({{"ID", endpoint.id()},
                        {"Name", endpoint.spec().name()},
                        {"Aliases", list_value(endpoint.spec().aliases())},
                        {"NetworkID", endpoint.network_id()},
                        {"Network", network.spec().name()},
                        {"NodeID", endpoint.node_id()},
                        {"Addresses", list_value(endpoint.addresses())},
                        {"LinkLocalIPs", list_value(endpoint.spec().link_local())},
                        {"MacAddress", endpoint.mac()},
                        {"Ports", list_value(endpoint.ports())},
                        {"Names", names_document(endpoint.spec().names())},
                        {"DriverOpts", map_value(endpoint.spec().driver_options())},
                        {"GwPriority", int64_t{endpoint.spec().gateway_priority()}},
                        {"CreatedAt", to_rfc3339({endpoint.created_at()})},
                        {"Version", Value::object({{"Index", endpoint.version()}})}});
}

}  // namespace shoal::cli
