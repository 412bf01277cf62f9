#include "cli/commands/port_forward_parse.h"

#include "base/codec/option_text.h"
#include "model/quote.h"

namespace shoal::cli {
namespace {

Result<PortForwardCommand> port_forward_of(std::string target, const std::string& ports,
                                           const std::string& address) {
  Result<Ip> ip = Ip::parse(address == "localhost" ? "127.0.0.1" : address);
  if (!ip)
    return invalid_argument("invalid --address " + quote_input(address) +
                            ": expected an IP address");
  // ::ffff:127.0.0.1 must count as loopback too.
  if (ip->is_v6() && ip->number() >> 32U == 0xffff)
    ip = Ip::v4(static_cast<uint32_t>(ip->number()));
  const size_t colon = ports.find(':');
  const Result<uint32_t> local = parse_unsigned("LOCAL", colon == 0 ? "0" : ports.substr(0, colon));
  const Result<uint32_t> port =
      parse_unsigned("PORT", ports.substr(colon == ports.npos ? 0 : colon + 1));
  if (!local || !port || *local > UINT16_MAX || *port > UINT16_MAX || *port == 0) {
    return invalid_argument("invalid ports " + quote_input(ports) +
                            ": expected [LOCAL:]PORT with TCP ports from 1 to 65535");
  }
  return PortForwardCommand{
      std::move(target), {*ip, static_cast<uint16_t>(*local)}, static_cast<uint16_t>(*port)};
}

}  // namespace

void add_port_forward_command(CLI::App& root, Invocation& invocation) {
  struct Typed {
    std::string target;
    std::string ports;
    std::string address = "127.0.0.1";
    std::string node;
  };
  const auto typed = std::make_shared<Typed>();
  CLI::App* const app = root.add_subcommand(
      "port-forward", "Forward a local TCP port to a service or a container, on any node");
  app->add_option("TARGET", typed->target, "Service name or ID, SERVICE.SLOT, or container name")
      ->required();
  app->add_option("PORTS", typed->ports, "[LOCAL:]PORT; the local port 0 chooses a free one")
      ->required();
  app->add_option("--address", typed->address, "IP address to listen on")->capture_default_str();
  app->add_option("--node", typed->node, "Hostname or ID of the node that has the container");
  app->callback([&invocation, typed] {
    auto command = port_forward_of(typed->target, typed->ports, typed->address);
    if (!command) throw CLI::ValidationError(command.error().message);
    command->node = typed->node;
    invocation.command = *command;
  });
}

void add_vpn_command(CLI::App& root, Invocation& invocation) {
  const auto typed = std::make_shared<VpnCommand>();
  CLI::App* const app = root.add_subcommand(
      "vpn", "Connect this machine to an attachable overlay over SSH; needs -H and root");
  app->add_option("NETWORK", typed->network, "Network name or ID")->required();
  app->add_option("--name", typed->name,
                  "Name of this machine in policies and on the overlay (default vpn-HOSTNAME)");
  app->callback([&invocation, typed] { invocation.command = *typed; });
}

}  // namespace shoal::cli
