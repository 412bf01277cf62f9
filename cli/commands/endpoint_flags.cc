#include "cli/commands/endpoint_flags.h"

#include "cli/commands/option_kinds.h"

namespace shoal::cli {

void add_endpoint_flags(CLI::App* app, EndpointFlags& flags) {
  add_repeatable(app, "--alias,--network-alias,--net-alias", flags.aliases,
                 "Further name; repeatable");
  add_repeatable(app, "--link", flags.links,
                 "Another endpoint, found by this one as ALIAS too: ENDPOINT[:ALIAS]; repeatable");
  app->add_option("--ip", flags.ip, "IPv4 address to take");
  app->add_option("--ip6", flags.ip6, "IPv6 address to take");
  app->add_option("--mac-address", flags.mac, "MAC address, on local networks (default: random)");
  add_repeatable(app, "--link-local-ip", flags.link_local,
                 "Link-local address to have besides, IPv4 or IPv6; repeatable");
  app->add_option("--ifname", flags.ifname, "Interface name inside (default: the next free ethN)");
  app->add_option("--gw-priority", flags.gateway_priority,
                  "The network with the highest gives the default route (default 0)");
  add_pairs(app, "--driver-opt", flags.driver_options, "Option of the endpoint: KEY=VALUE");
}

void add_name_flags(CLI::App* app, NameFlags& flags) {
  app->add_option("--hostname", flags.hostname, "Hostname of the workload");
  add_repeatable(app, "--dns", flags.servers,
                 "Resolver for foreign names, in place of the host's; repeatable");
  add_repeatable(app, "--dns-search", flags.search,
                 "Search domain in place of the host's, \".\" for none; repeatable");
  add_repeatable(app, "--dns-option,--dns-opt", flags.options,
                 "Option of resolv.conf in place of the host's; repeatable");
  add_repeatable(app, "--add-host", flags.hosts, "A name with its address: NAME:IP; repeatable");
}

}  // namespace shoal::cli
