#include "containers/logs/log_settings.h"

#include <re2/re2.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>
#include <memory>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/types/strings.h"
#include "containers/host/docker_directory.h"
#include "containers/logs/logger_config.h"
#include "containers/table/container.h"
#include "model/container/log_tag.h"
#include "model/quote.h"
#include "model/spec/limits.h"
#include "model/spec/log_config.h"

namespace shoal::worker {
namespace {

// RE2 may run each instruction of its program for each byte of a name. This takes about a second.
constexpr size_t kMaxMatchSteps = size_t{1} << 27;

// A container of an older release keeps its behavior, and may have options that are not valid.
LoggerConfig applied_log_options(const containers::Container& record) {
  if (!record.has_log_drivers()) return {};
  const containers::ContainerSpec& spec = record.spec();
  const std::string driver = spec.log_driver().empty() ? "json-file" : spec.log_driver();
  Result<LogOptions> options = decode_log_options(driver, log_options_of(spec));
  if (!options) return {};
  // Docker reads the journal, and therefore has no cache for this driver or the local ones.
  if (!is_collector_driver(driver) || driver == "journald") {
    std::erase_if(*options, [](const auto& each) { return each.first.starts_with("cache-"); });
  } else if (options->contains("cache-compress")) {
    (*options)["compress"] = options->at("cache-compress");
  }
  return {std::move(*options), {}};
}

// `option` is "labels" or "env".
LogAttributes candidates_for(const std::string& option, const containers::ContainerSpec& spec) {
  if (option == "labels") return {spec.labels().begin(), spec.labels().end()};
  LogAttributes variables;
  for (const std::string& variable : spec.env()) {
    const size_t equals = variable.find('=');
    if (equals != variable.npos)
      variables[variable.substr(0, equals)] = variable.substr(equals + 1);
  }
  return variables;
}

// Compiles the option `key`, if matching it against the names in `all` stays within the limits.
Result<std::unique_ptr<RE2>> compile_pattern(const LoggerConfig& config, const std::string& key,
                                             const LogAttributes& all) {
  const auto invalid = [&](const char* expected) {
    return invalid_argument("invalid log opt " + key + "=" + quote_input(config[key]) +
                            ": expected " + expected);
  };
  if (config[key].size() > kMaxLogOptionBytes) return invalid("at most 16 KiB");
  auto pattern = std::make_unique<RE2>(config[key], RE2::Quiet);
  if (!pattern->ok()) return invalid("a regular expression");
  size_t bytes = 0;
  for (const auto& [name, value] : all) bytes += name.size();
  if (bytes * static_cast<size_t>(pattern->ProgramSize()) <= kMaxMatchSteps) return pattern;
  return invalid("a simpler regular expression, or fewer and shorter names to match");
}

LogAttributes selected_attributes(const LoggerConfig& config,
                                  const containers::ContainerSpec& spec) {
  LogAttributes out;
  for (const std::string option : {"labels", "env"}) {
    const LogAttributes all = candidates_for(option, spec);
    for (const std::string_view listed : split(config[option], ',')) {
      const std::string name(listed);
      if (all.contains(name)) out[name] = all.at(name);
    }
    if (config[option + "-regex"].empty()) continue;
    const auto pattern = compile_pattern(config, option + "-regex", all);
    if (!pattern) {
      log::warn("containers", "ignored a log option that exceeds a limit name={} error={}",
                spec.name(), pattern.error().message);
      continue;
    }
    for (const auto& [name, value] : all) {
      if (RE2::PartialMatch(name, **pattern)) out[name] = value;
    }
  }
  return out;
}

std::string expanded_tag(const containers::Container& record, const std::string& tag) {
  if (tag.empty()) return tag;
  const containers::ContainerSpec& spec = record.spec();
  utsname host{};
  uname(&host);
  // This is how Go prints a time.
  std::string created = to_rfc3339({record.created_at()});
  std::ranges::replace(created, 'T', ' ');
  created.replace(created.size() - 1, 1, " +0000 UTC");
  const auto& command = record.status().command();
  const LogOptions options = log_options_of(spec);
  const auto out = expand_log_tag(tag, {record.id(),
                                        spec.name(),
                                        record.image_digest(),
                                        spec.image(),
                                        host.nodename,
                                        {command.begin(), command.end()},
                                        created,
                                        {spec.env().begin(), spec.env().end()},
                                        candidates_for("labels", spec),
                                        {options.begin(), options.end()},
                                        selected_attributes(applied_log_options(record), spec)});
  return out ? *out : tag;
}

}  // namespace

Status complete_log_settings(const ContainerDefaults& defaults, containers::ContainerSpec& spec) {
  const std::string fallback = defaults.log_driver.empty() ? "json-file" : defaults.log_driver;
  if (spec.log_driver().empty() && !defaults.log_driver.empty()) {
    spec.set_log_driver(fallback);
    (*spec.mutable_sent_json())["HostConfig.LogConfig.Type"] = quote_json(fallback);
  }
  const std::string driver = spec.log_driver().empty() ? fallback : spec.log_driver();
  const LogOptions own = log_options_of(spec);
  for (const auto& [key, text] : defaults.log_options) {
    if (own.contains(key) || (driver != fallback && !key.starts_with("cache-"))) continue;
    SHOAL_TRY(set_typed_log_option(key, text, spec));
    (*spec.mutable_log_options())[key] = text;
  }
  const LoggerConfig config{SHOAL_TRY(decode_log_options(driver, log_options_of(spec))), {}};
  for (const std::string option : {"labels", "env"}) {
    const std::string key = option + "-regex";
    // Only a service of 0.3.0 can have so long an option, and its tasks must still start.
    const bool was_stored = is_task_spec(spec) && config[key].size() > kMaxLogOptionBytes;
    if (config[key].empty() || was_stored) continue;
    SHOAL_TRY(compile_pattern(config, key, candidates_for(option, spec)));
  }
  return check_log_tag(spec.log_tag());
}

std::string json_log_path_of(const std::string& root, const containers::Container& record) {
  const std::string& driver = record.spec().log_driver();
  if (!record.has_log_drivers() || (!driver.empty() && driver != "json-file")) return "";
  return docker_container_directory(root, record.id()) + "/" + record.id() + "-json.log";
}

std::string log_path_of(const std::string& root, const containers::Container& record) {
  const std::string json = json_log_path_of(root, record);
  return json.empty() ? root + "/" + record.id() + "/log/log" : json;
}

LogBounds log_bounds_of(const containers::Container& record) {
  const containers::ContainerSpec& spec = record.spec();
  const LoggerConfig config = applied_log_options(record);
  LogBounds bounds;
  if (spec.log_max_bytes() > 0) bounds.bytes = spec.log_max_bytes();
  if (spec.log_max_files() > 0) bounds.files = spec.log_max_files();
  if (const int64_t bytes = config.number("cache-max-size")) {
    bounds.bytes = static_cast<uint64_t>(bytes);
  }
  bounds.files = static_cast<uint32_t>(config.number("cache-max-file", bounds.files));
  if (spec.log_driver() == "none" || config.number("cache-disabled") != 0) bounds.files = 0;
  return bounds;
}

LogAttributes log_attributes_of(const containers::Container& record) {
  LogAttributes out = selected_attributes(applied_log_options(record), record.spec());
  const std::string tag = expanded_tag(record, record.spec().log_tag());
  if (!tag.empty()) out["tag"] = tag;
  return out;
}

Status write_logger_config(const RuntimePlaces& places, const containers::Container& record) {
  if (!record.has_log_drivers()) return ok_status();
  const containers::ContainerSpec& spec = record.spec();
  LoggerConfig config = applied_log_options(record);
  if (is_collector_driver(spec.log_driver())) {
    const std::string command = join(record.status().command(), " ");
    config.attributes = selected_attributes(config, spec);
    config.values["tag"] =
        expanded_tag(record, spec.log_tag().empty() ? "{{.ID}}" : spec.log_tag());
    config.values.insert({{"driver", spec.log_driver()},
                          {"id", record.id()},
                          {"name", spec.name()},
                          {"image-id", record.image_digest()},
                          {"image-name", spec.image()},
                          {"command", command},
                          {"created", to_rfc3339({record.created_at()})},
                          {"daemon-pid", std::to_string(getpid())},
                          {"error-directory", places.run_dir + kLogErrorDirectory}});
  } else {
    config.attributes = log_attributes_of(record);
    config.values["json-path"] = json_log_path_of(places.directory, record);
  }
  const std::string path = places.directory + "/" + record.id() + "/io/" + kLoggerConfigFile;
  // A restart on a full disk must not fail here.
  const std::string text = config.text();
  if (const auto old = read_file(path); old && *old == text) return ok_status();
  return write_file_atomic(path, text, 0600, Outlives::kProcess);
}

}  // namespace shoal::worker
