#include "cli/commands/cluster_flags.h"

#include "base/runtime/duration.h"
#include "cli/commands/option_kinds.h"

namespace shoal::cli {

void add_addresses(CLI::App* app, AddressFlags& flags) {
  app->add_option("--advertise-addr", flags.advertise_addr,
                  "Address advertised to other nodes: IP|INTERFACE|NAME[:PORT]");
  app->add_option("--listen-addr", flags.listen_addr,
                  "Listen address for cluster management traffic: IP|INTERFACE[:PORT] (default "
                  "0.0.0.0:2377)");
  app->add_option("--data-path-addr", flags.data_path_addr,
                  "Address for VXLAN traffic: IP|INTERFACE (default: the advertised address)");
  app->add_option("--gossip-port", flags.gossip_port,
                  "Port for gossip between nodes (default 7946)")
      ->check(CLI::Range(1, 65535));
  app->add_option("--availability", flags.availability,
                  "Availability of the node: active, pause or drain")
      ->check(CLI::IsMember({"active", "pause", "drain"}))
      ->capture_default_str();
}

void add_encrypt_by_default(CLI::App* app, std::optional<bool>& choice) {
  app->add_flag_function(
         "--encrypt-by-default", [&choice](int64_t value) { choice = value > 0; },
         "Encrypt new overlay networks unless they set --opt encrypted=false: true (the default) "
         "or false")
      ->check(boolean_value());
}

void add_heartbeat(CLI::App* app, uint32_t& milliseconds) {
  app->add_option_function<std::string>(
         "--dispatcher-heartbeat",
         [&milliseconds](const std::string& text) {
           const auto period = parse_duration(text);
           const int64_t count =
               period ? std::chrono::ceil<std::chrono::milliseconds>(*period).count() : 0;
           if (!period) {
             throw CLI::ValidationError("--dispatcher-heartbeat", period.error().message);
           }
           // What is out of bounds is refused by the managers, whose bounds they are.
           milliseconds = static_cast<uint32_t>(std::clamp<int64_t>(count, 1, UINT32_MAX));
         },
         "Interval between node heartbeats, 100ms to 1m; a node's tasks are rescheduled after "
         "three missed heartbeats (default 5s)")
      ->type_name("DURATION");
}

}  // namespace shoal::cli
