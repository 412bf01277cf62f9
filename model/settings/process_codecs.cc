// The codecs of a container's process, its restarts, its health check and its log.
#include "model/settings/container_codecs.h"
#include "model/settings/container_json.h"
#include "model/settings/container_values.h"
#include "model/settings/option_values.h"
#include "model/settings/pair_file.h"
#include "model/spec/log_config.h"

namespace shoal::settings {
namespace {

constexpr int64_t kMinHealthNanos = 1'000'000;  // Docker's minimum

// For a container, [] also removes the image's entrypoint.
Status read_entrypoint(const Reading& reading) {
  const std::vector<std::string> words = reading.in.strings();
  const bool cleared = words.empty() ? reading.in.present() && reading.form == Form::kContainer
                                     : words.size() == 1 && words.front().empty();
  spec_of(reading.message).set_no_entrypoint(cleared);
  return cleared ? ok_status() : read_plain(reading);
}

Value write_entrypoint(const Writing& writing) {
  const containers::ContainerSpec& spec = spec_of(writing.message);
  if (writing.form == Form::kService) {
    return spec.no_entrypoint() ? Value::array({Value("")}) : write_plain(writing);
  }
  if (spec.no_entrypoint()) return Value::array();
  return spec.entrypoint().empty() ? Value() : write_plain(writing);
}

// The value is one word, also for a service, so that a path may contain spaces.
Status set_entrypoint(const FlagValue& value) {
  containers::ContainerSpec& spec = spec_of(value.message);
  spec.clear_entrypoint();
  if (!value.text.empty()) spec.add_entrypoint(value.text);
  spec.set_no_entrypoint(value.text.empty());
  return ok_status();
}

Status read_variables(const Reading& reading) {
  SHOAL_TRY(read_plain(reading));
  if (reading.form != Form::kContainer) return ok_status();
  for (const std::string& variable : spec_of(reading.message).env()) {
    if (!variable.empty() && !variable.starts_with('=')) continue;
    reading.in.reject("invalid environment variable: " + variable.substr(0, 64) +
                      ": the name is missing");
  }
  return ok_status();
}

Status add_variables(const FlagValue& value, const std::vector<std::string>& variables) {
  auto& env = *spec_of(value.message).mutable_env();
  SHOAL_TRY(add_env(variables, env));
  if (value.is_last()) drop_overridden_env(env);
  return ok_status();
}

Status add_variable(const FlagValue& value) { return add_variables(value, {value.text}); }

Status add_env_file(const FlagValue& value) {
  return add_variables(value, SHOAL_TRY(read_pair_file("environment file", value.text)));
}

Status remove_variable(const FlagValue& value) {
  erase_where(*spec_of(value.message).mutable_env(),
              [&](const std::string& item) { return pair_key(item) == value.text; });
  return ok_status();
}

// A KEY without a value is a label with an empty value.
Status add_label_file(const FlagValue& value) {
  const std::vector<std::string> lines = SHOAL_TRY(read_pair_file("label file", value.text));
  auto& labels = *spec_of(value.message).mutable_labels();
  for (const std::string& line : lines) labels[pair_key(line)] = pair_value(line);
  return ok_status();
}

Status read_console_size(const Reading& reading) {
  if (const std::vector<JsonInput> size = reading.in.items(); size.size() == 2) {
    spec_of(reading.message).set_console_height(size[0].uint32());
    spec_of(reading.message).set_console_width(size[1].uint32());
  }
  return ok_status();
}

Value write_console_size(const Writing& writing) {
  const containers::ContainerSpec& spec = spec_of(writing.message);
  return Value::array({spec.console_height(), spec.console_width()});
}

// Docker returns false if the client sent false, and omits the member otherwise.
Value sent_init(const JsonInput& in) { return in.present() ? Value(in.boolean()) : Value(); }

Value write_init(const Writing& writing) {
  const bool shown = spec_of(writing.message).init() || writing.form == Form::kService;
  return shown ? write_plain(writing) : Value();
}

Status read_restart_policy(const Reading& reading) {
  using Policy = containers::RestartPolicy;
  const JsonInput& in = reading.in;
  const std::string name = in["Name"].string();
  if (name.empty() && reading.form == Form::kUpdate) return ok_status();
  Policy& out = *spec_of(reading.message).mutable_restart();
  if (name == "always") {
    out.set_condition(Policy::ALWAYS);
  } else if (name == "unless-stopped") {
    out.set_condition(Policy::UNLESS_STOPPED);
  } else if (name == "on-failure") {
    out.set_condition(Policy::ON_FAILURE);
  } else if (name.empty() || name == "no") {
    out.set_condition(Policy::NO);
  } else {
    in.reject("invalid restart policy: expected no, always, on-failure or unless-stopped");
  }
  const JsonInput retries = in["MaximumRetryCount"];
  if (retries.int64() < 0) {
    in.reject("invalid restart policy: maximum retry count cannot be negative");
  } else if (retries.has_value() && !name.empty() && name != "on-failure") {
    in.reject("invalid restart policy: maximum retry count can only be used with 'on-failure'");
  }
  out.set_most_retries(name == "on-failure" ? retries.uint32() : 0);
  return ok_status();
}

Value write_restart_policy(const Writing& writing) {
  constexpr std::array kPolicies = {"no", "on-failure", "always", "unless-stopped"};
  const containers::RestartPolicy& restart = spec_of(writing.message).restart();
  const auto policy = std::min(static_cast<size_t>(restart.condition()), kPolicies.size() - 1);
  return Value::object(
      {{"Name", kPolicies[policy]}, {"MaximumRetryCount", restart.most_retries()}});
}

Status set_restart_policy(const FlagValue& value) {
  return add_restart(value.text, spec_of(value.message));
}

Status read_stop_timeout(const Reading& reading) {
  if (!reading.in.present()) return ok_status();
  spec_of(reading.message).set_stop_timeout(stop_timeout_of(reading.in.int64()));
  return ok_status();
}

Value write_stop_timeout(const Writing& writing) {
  const containers::ContainerSpec& spec = spec_of(writing.message);
  if (!spec.has_stop_timeout()) return {};
  return spec.stop_timeout() == kNoStopTimeout ? Value(-1) : Value(spec.stop_timeout());
}

Value sent_stop_timeout(const JsonInput& in) { return in.present() ? Value(in.int64()) : Value(); }

Status read_health_test(const Reading& reading) {
  const std::vector<std::string> test = reading.in.strings();
  if (test.empty() || test.front().empty()) return ok_status();
  containers::Health& out = *spec_of(reading.message).mutable_health();
  const std::string& kind = test.front();
  if (kind == "NONE") {
    out.set_none(true);
  } else if ((kind == "CMD" || kind == "CMD-SHELL") && test.size() > 1) {
    out.set_shell(kind == "CMD-SHELL");
    out.mutable_test()->Assign(test.begin() + 1, test.end());
  } else {
    reading.in.reject(R"(expected ["NONE"], ["CMD", ARGUMENT...] or ["CMD-SHELL", COMMAND])");
  }
  return ok_status();
}

Value health_test_value(const containers::Health& health) {
  Value test = Value::array();
  if (health.none()) test.push("NONE");
  if (!health.test().empty()) test.push(health.shell() ? "CMD-SHELL" : "CMD");
  for (const std::string& word : health.test()) test.push(word);
  return test;
}

Value write_health_test(const Writing& writing) {
  return health_test_value(spec_of(writing.message).health());
}

// Docker's messages name the member of Healthcheck.
void reject_in_health(const Reading& reading, const std::string& reason) {
  const std::string_view path = reading.setting.path(reading.form);
  const size_t dot = path.rfind('.');
  input_at(reading.document, path.substr(0, dot))
      .reject(std::string(path.substr(dot + 1)) + " in Healthcheck " + reason);
}

Status read_health_time(const Reading& reading) {
  const int64_t time = reading.in.int64();
  if (time != 0 && time < kMinHealthNanos) reject_in_health(reading, "cannot be less than 1ms");
  return read_plain(reading);
}

Status read_health_retries(const Reading& reading) {
  if (reading.in.int64() < 0) reject_in_health(reading, "cannot be negative");
  return read_plain(reading);
}

// Each --health-* flag enables a check that an earlier --no-healthcheck disabled.
Status enable_health(const FlagValue& value) {
  const auto none = value.all.values.find("--no-healthcheck");
  if (none != value.all.values.end() && none->second.add.back() == "true") {
    return invalid_argument("--no-healthcheck conflicts with --health-* options");
  }
  spec_of(value.message).mutable_health()->set_none(false);
  return ok_status();
}

Status set_health_command(const FlagValue& value) {
  SHOAL_TRY(enable_health(value));
  containers::Health& health = *spec_of(value.message).mutable_health();
  health.clear_test();
  health.add_test(value.text);
  health.set_shell(true);
  return ok_status();
}

Status set_health_time(const FlagValue& value) {
  SHOAL_TRY(enable_health(value));
  return set_flag_duration(value);
}

// 0 restores the default.
Status set_health_retries(const FlagValue& value) {
  SHOAL_TRY(set_flag_count(value));
  return value.field.is_set(value.message) ? enable_health(value) : ok_status();
}

Status disable_health(const FlagValue& value) {
  if (value.text != "true") return ok_status();
  containers::Health& health = *spec_of(value.message).mutable_health();
  health.Clear();
  health.set_none(true);
  return ok_status();
}

Status use_log_driver(const std::string& name, const Setting& row, bool is_service,
                      containers::ContainerSpec& spec) {
  SHOAL_TRY(check_log_driver(name));
  spec.set_log_driver(name);
  // `shoal inspect` shows this entry, and "local" for the records that lack it.
  if (!is_service && !name.empty()) (*spec.mutable_sent_json())[row.json] = Value(name).json();
  return ok_status();
}

Status read_log_driver(const Reading& reading) {
  const bool is_service = reading.form == Form::kService;
  Status used =
      use_log_driver(reading.in.string(), reading.setting, is_service, spec_of(reading.message));
  if (used || !is_service) return used;
  reading.in.reject(
      "log driver plugins are not supported: use json-file, local, journald, syslog, gelf, fluentd "
      "or none");
  return ok_status();
}

// As in Docker, an update that names a driver replaces all options.
Status set_log_driver(const FlagValue& value) {
  containers::ContainerSpec& spec = spec_of(value.message);
  if (value.all.scope == FlagScope::kServiceUpdate) {
    spec.clear_log_options();
    spec.clear_log_max_bytes();
    spec.clear_log_max_files();
    spec.clear_log_tag();
  }
  return use_log_driver(value.text, value.setting, value.all.scope != FlagScope::kRun, spec);
}

// A service has no text of the options with a field, because an older `shoal service update` would
// not change that copy.
Status use_log_option(const std::string& key, const std::string& text, bool is_service,
                      containers::ContainerSpec& spec) {
  const bool has_field = SHOAL_TRY(set_typed_log_option(key, text, spec));
  if (!has_field || !is_service) (*spec.mutable_log_options())[key] = text;
  return ok_status();
}

// check_log_options() judges the other options, so that an update can repeat what 0.2.0 accepted.
Status read_log_options(const Reading& reading) {
  for (const auto& [key, in] : reading.in.members()) {
    if (use_log_option(key, in.string(), reading.form == Form::kService,
                       spec_of(reading.message))) {
      continue;
    }
    in.reject(key == "max-size" ? "expected a positive size such as 10m"
                                : "expected a positive number");
  }
  return ok_status();
}

Status add_log_option(const FlagValue& value) {
  return use_log_option(pair_key(value.text), pair_value(value.text),
                        value.all.scope != FlagScope::kRun, spec_of(value.message));
}

Value write_log_options(const Writing& writing) {
  return pairs_value(log_options_of(spec_of(writing.message)));
}

}  // namespace

constexpr Codec kEntrypoint{read_entrypoint, write_entrypoint, FlagKind::kText, set_entrypoint};
constexpr Codec kEnv{read_variables, write_plain, FlagKind::kList, add_variable, remove_variable};
constexpr Codec kEnvFile{.flag_kind = FlagKind::kCreateList, .add = add_env_file};
constexpr Codec kLabelFile{.flag_kind = FlagKind::kList, .add = add_label_file};
constexpr Codec kConsoleSize{read_console_size, write_console_size};
constexpr Codec kInit{read_plain, write_init, FlagKind::kSwitch, set_flag_bool, nullptr, sent_init};
constexpr Codec kRestartPolicy{read_restart_policy, write_restart_policy, FlagKind::kValue,
                               set_restart_policy};
constexpr Codec kStopTimeout{.read = read_stop_timeout,
                             .write = write_stop_timeout,
                             .flag_kind = FlagKind::kCount,
                             .add = set_flag_count,
                             .sent = sent_stop_timeout};
constexpr Codec kHealthTest{read_health_test, write_health_test, FlagKind::kValue,
                            set_health_command};
constexpr Codec kHealthTime{read_health_time, write_plain, FlagKind::kValue, set_health_time};
constexpr Codec kHealthRetries{read_health_retries, write_plain, FlagKind::kCount,
                               set_health_retries};
constexpr Codec kNoHealthcheck{.flag_kind = FlagKind::kSwitch, .add = disable_health};
constexpr Codec kLogDriver{read_log_driver, write_plain, FlagKind::kValue, set_log_driver};
constexpr Codec kLogOptions{read_log_options, write_log_options, FlagKind::kPairs, add_log_option};

std::string exact_size(uint64_t bytes) {
  std::string unit;
  for (const char* larger : {"k", "m", "g"}) {
    if (bytes % 1024 != 0) break;
    bytes /= 1024;
    unit = larger;
  }
  return std::to_string(bytes) + unit;
}

Value health_value(const containers::Health& health) {
  Value out = Value::object({{"Test", health_test_value(health)},
                             {"Interval", health.interval()},
                             {"Timeout", health.timeout()},
                             {"StartPeriod", health.start_period()},
                             {"Retries", health.retries()}});
  if (health.start_interval() != 0) out.set("StartInterval", health.start_interval());
  return out;
}

}  // namespace shoal::settings
