#include "model/spec/log_config.h"

#include <algorithm>

#include "base/codec/option_text.h"
#include "base/codec/text.h"
#include "base/runtime/duration.h"
#include "base/types/ip.h"
#include "base/types/number.h"
#include "base/types/strings.h"
#include "model/quote.h"
#include "model/settings/container_codecs.h"

namespace shoal {
namespace {

enum class LogValue : uint8_t { kText, kSwitch, kSize, kDuration, kNumber, kChoice, kFacility };

struct LogOption {
  std::string_view key;
  std::string_view drivers;  // separated by spaces, as are the choices; empty means all
  LogValue kind = LogValue::kText;
  std::string_view choices{};
  int64_t min = 0;  // of a size or a number
  int64_t max = INT32_MAX;
};

constexpr LogOption kLogOptionRows[] = {
    {"tag", ""},
    {"labels", ""},
    {"labels-regex", ""},
    {"env", ""},
    {"env-regex", ""},
    {"mode", "", LogValue::kChoice, "blocking non-blocking"},
    {"max-buffer-size", "", LogValue::kSize},
    // Docker refuses the next two for collectors. 0.2.0 applied them to the local log.
    {"max-size", "", LogValue::kSize, "", 1},
    {"max-file", "", LogValue::kNumber, "", 1, UINT32_MAX},
    {"compress", "json-file local", LogValue::kSwitch},
    {"cache-disabled", "", LogValue::kSwitch},
    {"cache-compress", "", LogValue::kSwitch},
    {"cache-max-size", "", LogValue::kSize, "", 1},
    {"cache-max-file", "", LogValue::kNumber, "", 1},
    {"syslog-address", "syslog"},
    {"syslog-facility", "syslog", LogValue::kFacility, "", 0, 23},
    {"syslog-format", "syslog", LogValue::kChoice, "rfc3164 rfc5424 rfc5424micro"},
    {"syslog-tls-ca-cert", "syslog"},
    {"syslog-tls-cert", "syslog"},
    {"syslog-tls-key", "syslog"},
    {"syslog-tls-skip-verify", "syslog"},
    {"gelf-address", "gelf"},
    {"gelf-compression-type", "gelf", LogValue::kChoice, "gzip zlib none"},
    {"gelf-compression-level", "gelf", LogValue::kNumber, "", -1, 9},
    {"gelf-tcp-max-reconnect", "gelf", LogValue::kNumber},
    {"gelf-tcp-reconnect-delay", "gelf", LogValue::kNumber},
    {"fluentd-address", "fluentd"},
    {"fluentd-async", "fluentd", LogValue::kSwitch},
    {"fluentd-async-connect", "fluentd", LogValue::kSwitch},
    {"fluentd-async-reconnect-interval", "fluentd", LogValue::kDuration},
    {"fluentd-buffer-limit", "fluentd", LogValue::kSize},
    {"fluentd-max-retries", "fluentd", LogValue::kNumber, "", 0, INT64_MAX},
    {"fluentd-read-timeout", "fluentd", LogValue::kDuration},
    {"fluentd-request-ack", "fluentd", LogValue::kSwitch},
    {"fluentd-retry-wait", "fluentd", LogValue::kDuration},
    {"fluentd-sub-second-precision", "fluentd", LogValue::kSwitch},
    {"fluentd-write-timeout", "fluentd", LogValue::kDuration},
};

// By number. The facilities 12 to 15 have no names.
constexpr std::string_view kSyslogFacilities =
    "kern user mail daemon auth syslog lpr news uucp cron authpriv ftp 12 13 14 15 local0 local1 "
    "local2 local3 local4 local5 local6 local7";

// Docker takes any text for this switch, so stored specs may have one that kSwitch refuses.
constexpr char kSkipVerifyOption[] = "syslog-tls-skip-verify";
constexpr std::string_view kSkipVerifyWords = "true t 1 yes y on";
constexpr std::string_view kVerifyWords = "false f 0 no n off";

constexpr size_t kMaxSocketPathBytes = 107;

bool has_log_word(std::string_view words, std::string_view word) {
  return std::ranges::contains(split(words, ' '), word);
}

Error bad_log_option(std::string_view key, const std::string& text, const std::string& expected) {
  return invalid_argument("invalid log opt " + std::string(key) + "=" + quote_input(text) +
                          ": expected " + expected);
}

// As in Docker, an empty text leaves the default.
Result<std::string> decode_log_value(const LogOption& row, const std::string& text) {
  if (row.kind == LogValue::kText || text.empty()) return text;
  if (row.kind == LogValue::kSwitch)
    return std::string(SHOAL_TRY(parse_bool(row.key, text)) ? "1" : "0");
  if (row.kind == LogValue::kChoice) {
    if (has_log_word(row.choices, text)) return text;
    return bad_log_option(row.key, text, "one of: " + std::string(row.choices));
  }
  if (row.kind == LogValue::kSize) {
    const Result<int64_t> bytes = parse_bytes(text);
    if (bytes && *bytes >= row.min) return std::to_string(*bytes);
    return bad_log_option(row.key, text, "a positive size such as 10m");
  }
  if (row.kind == LogValue::kDuration) {
    const auto time = parse_duration(text);
    if (!time || time->count() < 0) return bad_log_option(row.key, text, "a duration such as 1s");
    return std::to_string(std::chrono::ceil<std::chrono::milliseconds>(*time).count());
  }
  if (row.kind == LogValue::kFacility) {
    const std::vector<std::string_view> names = split(kSyslogFacilities, ' ');
    const auto name = std::ranges::find(names, text);
    if (name != names.end()) return std::to_string(name - names.begin());
  }
  const auto number = parse_number<int64_t>(text);
  if (number && *number >= row.min && *number <= row.max) return text;
  return bad_log_option(
      row.key, text,
      row.kind == LogValue::kFacility
          ? "a facility such as daemon or local0"
          : "a number from " + std::to_string(row.min) + " to " + std::to_string(row.max));
}

struct CollectorAddressRule {
  std::string_view driver;
  std::string_view schemes;
  const char* default_address;
  const char* default_port;
};

constexpr CollectorAddressRule kCollectorAddressRules[] = {
    {"fluentd", "tcp tls unix", "tcp://127.0.0.1:24224", "24224"},
    {"gelf", "udp tcp", "", ""},
    {"journald", "unix", "unix:///run/systemd/journal/socket", ""},
    {"syslog", "udp tcp tcp+tls unix unixgram", "unix:///dev/log", "514"},
};

bool split_collector_host(std::string rest, const char* default_port, LogOptions& out) {
  if (rest.ends_with('/')) rest.pop_back();
  const size_t colon = rest.ends_with(']') ? rest.npos : rest.rfind(':');
  std::string host = rest.substr(0, colon);
  out["port"] = colon == rest.npos ? default_port : rest.substr(colon + 1);
  const bool bracketed = host.starts_with('[') && host.ends_with(']');
  if (bracketed) host = host.substr(1, host.size() - 2);
  out["host"] = host.empty() ? "127.0.0.1" : host;
  const bool is_name = !host.starts_with('-') && std::ranges::all_of(host, [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '.' || c == '-' || c == '_';
  });
  const Result<uint32_t> port = parse_unsigned("port", out["port"]);
  return (bracketed ? Ip::parse(host).ok() : is_name) && port && *port > 0 && *port <= UINT16_MAX;
}

Status decode_collector_address(const CollectorAddressRule& rule, LogOptions& out) {
  const std::string key = std::string(rule.driver) + "-address";
  const std::string given = out.contains(key) ? out[key] : "";
  std::string address = given.empty() ? rule.default_address : given;
  if (address.empty()) return invalid_argument(key + " is a required parameter");
  if (rule.driver == "fluentd" && address.find("://") == address.npos) address.insert(0, "tcp://");
  const std::string scheme = address.substr(0, address.find("://"));
  const std::string rest = address.substr(std::min(address.size(), scheme.size() + 3));
  const bool is_unix = scheme.starts_with("unix");
  out["address"] = address;
  out["transport"] = is_unix ? "unix" : scheme == "tcp+tls" ? "tls" : scheme;
  out["host"] = rest;
  const bool valid = is_unix ? rest.starts_with('/') && rest.size() <= kMaxSocketPathBytes
                             : split_collector_host(rest, rule.default_port, out);
  if (valid && scheme != address && has_log_word(rule.schemes, scheme)) return ok_status();
  return bad_log_option(key, given,
                        "PROTOCOL://HOST:PORT, or a socket's absolute path after unix://, with one "
                        "of the protocols: " +
                            std::string(rule.schemes));
}

}  // namespace

bool is_collector_driver(std::string_view name) {
  return std::ranges::count(kCollectorAddressRules, name, &CollectorAddressRule::driver) != 0;
}

bool is_ignored_log_driver(std::string_view name) {
  return name == "awslogs" || name == "gcplogs" || name == "splunk";
}

Status check_log_driver(const std::string& name) {
  if (name.empty() || name == "json-file" || name == "local" || name == "none" ||
      is_collector_driver(name) || is_ignored_log_driver(name)) {
    return ok_status();
  }
  // Clients compare this whole message.
  return invalid_argument("logger: no log driver named '" + excerpt(name) + "' is registered");
}

Result<bool> set_typed_log_option(const std::string& key, const std::string& text,
                                  containers::ContainerSpec& spec) {
  uint64_t number = 1;
  if (key == "max-size") {
    number = static_cast<uint64_t>(SHOAL_TRY(parse_bytes(text)));
    spec.set_log_max_bytes(number);
  } else if (key == "max-file") {
    number = SHOAL_TRY(parse_unsigned(key, text));
    spec.set_log_max_files(static_cast<uint32_t>(number));
  } else if (key == "tag") {
    spec.set_log_tag(text);
  } else {
    return false;
  }
  if (number != 0) return true;
  return invalid_argument("invalid log opt " + key + "=" + text + ": the value must be positive");
}

LogOptions log_options_of(const containers::ContainerSpec& spec) {
  LogOptions out(spec.log_options().begin(), spec.log_options().end());
  if (spec.log_max_files() != 0) out.emplace("max-file", std::to_string(spec.log_max_files()));
  if (spec.log_max_bytes() != 0) {
    out.emplace("max-size", settings::exact_size(spec.log_max_bytes()));
  }
  if (!spec.log_tag().empty()) out.emplace("tag", spec.log_tag());
  return out;
}

Result<LogOptions> decode_log_options(const std::string& driver, const LogOptions& options) {
  LogOptions out;
  if (driver == "none" || is_ignored_log_driver(driver)) return out;
  for (const auto& [key, text] : options) {
    const auto* const row = std::ranges::find(kLogOptionRows, key, &LogOption::key);
    if (row == std::end(kLogOptionRows) ||
        (!driver.empty() && !row->drivers.empty() && !has_log_word(row->drivers, driver))) {
      return invalid_argument("unknown log opt '" + excerpt(key) + "'" +
                              (driver.empty() ? "" : " for " + driver + " log driver"));
    }
    if (key == kSkipVerifyOption && !has_log_word(kSkipVerifyWords, to_lowercase(text))) continue;
    out[key] = SHOAL_TRY(decode_log_value(*row, text));
  }
  if (driver.empty()) return out;
  if (out.contains("max-buffer-size") && out["mode"] != "non-blocking") {
    return invalid_argument("max-buffer-size option is only supported with 'mode=non-blocking'");
  }
  for (const CollectorAddressRule& rule : kCollectorAddressRules) {
    if (rule.driver == driver) SHOAL_TRY(decode_collector_address(rule, out));
  }
  for (const auto& [key, text] : options) {
    const bool for_tcp = key.starts_with("gelf-tcp-");
    if ((for_tcp || key.starts_with("gelf-compression-")) &&
        for_tcp != (out["transport"] == "tcp")) {
      return invalid_argument("log opt " + key + " is only valid for " + (for_tcp ? "TCP" : "UDP"));
    }
  }
  return out;
}

Status check_new_log_options(const LogOptions& options) {
  const auto given = options.find(kSkipVerifyOption);
  if (given == options.end() || given->second.empty()) return ok_status();
  const std::string word = to_lowercase(given->second);
  if (has_log_word(kSkipVerifyWords, word) || has_log_word(kVerifyWords, word)) return ok_status();
  return bad_log_option(kSkipVerifyOption, given->second, "true or false");
}

std::string log_setting_since_0_3(const std::string& driver, const LogOptions& options) {
  if (is_collector_driver(driver) || is_ignored_log_driver(driver)) return "log driver " + driver;
  // Such an option is for the default driver of a node.
  for (const auto& [key, text] : options) {
    const std::string prefix = key.substr(0, key.find('-'));
    if (driver.empty() && (is_collector_driver(prefix) || is_ignored_log_driver(prefix))) {
      return "log option " + excerpt(key);
    }
  }
  for (const char* key : {"compress", "env", "env-regex", "labels", "labels-regex"}) {
    if (driver != "none" && options.contains(key)) return "log option " + std::string(key);
  }
  return "";
}

}  // namespace shoal
