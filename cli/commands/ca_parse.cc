#include "cli/commands/ca_parse.h"

#include <algorithm>
#include <memory>

#include "base/runtime/duration.h"

namespace shoal::cli {

CLI::Option* add_seconds_option(CLI::App& app, const std::string& name,
                                const std::function<void(uint64_t)>& take,
                                const std::string& description) {
  const auto parse = [name, take](const std::string& text) {
    const auto duration = parse_duration(text);
    if (!duration) throw CLI::ValidationError(name, duration.error().message);
    take(static_cast<uint64_t>(std::chrono::ceil<std::chrono::seconds>(*duration).count()));
  };
  return app.add_option_function<std::string>(name, parse, description)->type_name("DURATION");
}

void add_ca_command(CLI::App& app, const std::function<void(CaCommand)>& take) {
  const auto command = std::make_shared<CaCommand>();
  CLI::App* const ca = app.add_subcommand("ca", "Display or rotate the root CA");
  ca->add_flag("--rotate", command->rotate,
               "Replace the root CA, all node certificates and the join tokens");
  ca->add_flag("-d,--detach", command->detach, "Do not wait for the rotation to finish");
  ca->add_flag("-q,--quiet", command->quiet, "Hide progress output");
  add_seconds_option(
      *ca, "--cert-expiry",
      [command](uint64_t seconds) {
        command->cert_expiry_seconds = std::max<uint64_t>(seconds, 1);
      },
      "New validity period of node certificates, at least 1h; requires --rotate");
  ca->callback([take, command] {
    if (!command->rotate && command->cert_expiry_seconds != 0) {
      throw CLI::ValidationError("--cert-expiry", "requires --rotate");
    }
    if (!command->rotate && command->detach) {
      throw CLI::ValidationError("--detach", "requires --rotate");
    }
    take(*command);
  });
}

}  // namespace shoal::cli
