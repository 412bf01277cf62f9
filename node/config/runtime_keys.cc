#include "node/config/runtime_keys.h"

#include <algorithm>

#include "base/types/strings.h"
#include "model/container/ulimit.h"
#include "model/rules/rules.h"
#include "node/config/value_errors.h"

namespace shoal::node {

Status take_proxies(const Value& value, std::string_view key, Config& out) {
  for (const auto& [name, given] : SHOAL_TRY(as<Table>(value, key, "a table of proxies"))) {
    std::optional<std::string>* const member = name == "http-proxy"    ? &out.http_proxy
                                               : name == "https-proxy" ? &out.https_proxy
                                               : name == "no-proxy"    ? &out.no_proxy
                                                                       : nullptr;
    if (member == nullptr) {
      return wrong(given, key,
                   "unknown key " + told(name) + ": expected http-proxy, https-proxy or no-proxy");
    }
    const std::string path = std::string(key) + "." + name;
    std::string text = SHOAL_TRY(as<std::string>(given, path, "a string"));
    if (std::ranges::any_of(text, [](unsigned char c) { return c < ' '; })) {
      return wrong(given, path, "must not contain control characters");
    }
    if (!text.empty()) *member = std::move(text);
  }
  return ok_status();
}

// Go's JSON decoder ignores the case of field names, and it ignores unknown fields.
Result<worker::DefaultUlimits> default_ulimits_of(const Value& value, std::string_view key) {
  worker::DefaultUlimits out;
  for (const auto& [label, given] : SHOAL_TRY(as<Table>(value, key, "a table of limits"))) {
    const std::string path = std::string(key) + " " + told(label);
    std::string name = label;
    worker::DefaultUlimit limit;
    for (const auto& [field, held] : SHOAL_TRY(as<Table>(given, path, "a table: Soft, Hard"))) {
      const std::string lower = to_lowercase(field);
      if (lower == "name" && !is_empty_text(held)) {
        name = SHOAL_TRY(as<std::string>(held, path + " Name", "a string"));
      } else if (lower == "soft") {
        limit.soft = SHOAL_TRY(as<int64_t>(held, path + " Soft", "an integer"));
      } else if (lower == "hard") {
        limit.hard = SHOAL_TRY(as<int64_t>(held, path + " Hard", "an integer"));
      }
    }
    const Status valid = check_ulimit(manager::printable(name), limit.soft, limit.hard);
    if (!valid) return wrong(given, path, valid.error().message);
    out[name] = limit;
  }
  return out;
}

Result<std::string> log_driver_of(const Value& value, std::string_view key) {
  return as<std::string>(value, key, "a string");
}

Result<std::map<std::string, std::string>> log_opts_of(const Value& value, std::string_view key) {
  std::map<std::string, std::string> out;
  for (const auto& [name, given] : SHOAL_TRY(as<Table>(value, key, "a table of options"))) {
    if (const auto* number = std::get_if<int64_t>(&given.held)) {
      out[name] = std::to_string(*number);
    } else if (const auto* flag = std::get_if<bool>(&given.held)) {
      out[name] = *flag ? "true" : "false";
    } else if (!is_empty_text(given)) {
      out[name] =
          SHOAL_TRY(as<std::string>(given, std::string(key) + " " + told(name), "a string"));
    }
  }
  return out;
}

}  // namespace shoal::node
