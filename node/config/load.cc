#include "node/config/load.h"

#include "base/codec/unicode.h"
#include "base/runtime/files.h"
#include "base/runtime/standard_streams.h"
#include "base/types/strings.h"
#include "containers/host/runtimes.h"
#include "containers/logs/log_settings.h"
#include "model/rules/rules.h"
#include "model/spec/log_config.h"
#include "node/config/oci_runtimes.h"
#include "node/config/syntax.h"
#include "node/config/value_errors.h"

namespace shoal::node {
namespace {

Status check_log_defaults(const Config& config) {
  const std::string driver = config.log_driver.value_or("");
  if (!check_log_driver(driver) || is_ignored_log_driver(driver)) {
    return invalid_argument("unsupported log driver " + told(driver) +
                            ": expected json-file, local, journald, syslog, gelf, fluentd or none");
  }
  containers::ContainerSpec sample;
  return worker::complete_log_settings({{}, {}, driver, config.log_opts.value_or(LogOptions())},
                                       sample);
}

void check_runtimes_installed(Config& config) {
  constexpr char kRemedy[] = "; install it, or give its absolute path, and restart shoald";
  for (const auto& [name, runtime] : config.runtimes) {
    const Status installed = worker::check_installed(runtime);
    if (installed || name == config.default_runtime) continue;
    config.notes.push_back("runtime " + told(name) +
                           " is unavailable: " + installed.error().message + kRemedy);
  }
  const auto chosen = worker::find_runtime(config.runtimes, config.default_runtime.value_or(""));
  const Status installed = chosen ? worker::check_installed(*chosen) : Status(chosen.error());
  if (installed) return;
  const std::string reason = "the default runtime " + told(*config.default_runtime) +
                             " is unavailable: " + installed.error().message + kRemedy;
  if (config.default_runtime_is_optional) return ignore_default_runtime(reason, config);
  config.notes.push_back(reason);
}

}  // namespace

Result<Config> load_config(const std::string& path) {
  const Result<std::string> text =
      path == "-" ? read_standard_input(kMaxConfigBytes) : read_file(path, kMaxConfigBytes);
  if (!text) return text.error().wrap("configuration file");
  // No TOML document starts with a brace.
  const bool is_json =
      path == "-" ? skip_space(*text).starts_with('{') : to_lowercase(path).ends_with(".json");
  const Dialect dialect = is_json ? Dialect::kDocker : Dialect::kShoal;
  const auto root = dialect == Dialect::kDocker ? parse_json(*text) : parse_toml(*text);
  if (!root) return root.error().wrap(path);
  auto config = interpret(*root, dialect);
  if (!config) return config.error().wrap(path);
  if (const Status known = check_new_log_options(config->log_opts.value_or(LogOptions())); !known) {
    return known.error().wrap(path);
  }
  if (const Status valid = check_log_defaults(*config); !valid) {
    if (!is_json) return valid.error().wrap(path);
    // dockerd has more drivers, and 0.2.0 started with such a file.
    config->notes.push_back(R"(options "log-driver" and "log-opts" are ignored: )" +
                            manager::printable(valid.error().message));
    config->health_warnings.push_back(config->notes.back());
    config->log_driver.reset();
    config->log_opts.reset();
  }
  check_runtimes_installed(*config);
  return config;
}

}  // namespace shoal::node
