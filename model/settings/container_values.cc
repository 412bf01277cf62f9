#include "model/settings/container_values.h"

#include <cstdlib>
#include <unordered_set>

#include "base/codec/unicode.h"
#include "base/types/number.h"
#include "base/types/strings.h"
#include "model/settings/option_values.h"

namespace shoal {

Result<containers::Ulimit> parse_ulimit(const std::string& text) {
  const size_t equals = text.find('=');
  const std::vector<std::string_view> numbers =
      split(equals == text.npos ? "" : std::string_view(text).substr(equals + 1), ':');
  std::vector<int64_t> limits;
  for (const std::string_view number : numbers) {
    if (const auto limit = parse_number<int64_t>(number)) limits.push_back(*limit);
  }
  if (limits.size() != numbers.size() || limits.size() > 2) {
    return invalid_argument("invalid ulimit argument: " + text +
                            ": expected NAME=SOFT[:HARD], such as nofile=1024:2048");
  }
  containers::Ulimit out;
  out.set_name(text.substr(0, equals));
  out.set_soft(limits.front());
  out.set_hard(limits.back());
  return out;
}

Status add_restart(const std::string& text, containers::ContainerSpec& spec) {
  containers::RestartPolicy& policy = *spec.mutable_restart();
  const std::vector<std::string_view> parts = split(text, ':');
  if (text.empty() || text == "no") return ok_status();
  if (text == "always") {
    policy.set_condition(containers::RestartPolicy::ALWAYS);
  } else if (text == "unless-stopped") {
    policy.set_condition(containers::RestartPolicy::UNLESS_STOPPED);
  } else if (parts.front() == "on-failure" && parts.size() <= 2) {
    policy.set_condition(containers::RestartPolicy::ON_FAILURE);
    if (parts.size() == 1) return ok_status();
    const Result<uint32_t> retries = parse_unsigned("--restart", parts[1]);
    if (!retries)
      return invalid_argument("maximum retry count must be an integer, as in on-failure:3");
    policy.set_most_retries(*retries);
  } else {
    return invalid_argument("invalid restart policy: unknown policy '" + text +
                            "'; use one of 'no', 'always', 'on-failure', or 'unless-stopped'");
  }
  return ok_status();
}

Status add_env(const std::vector<std::string>& variables,
               google::protobuf::RepeatedPtrField<std::string>& to) {
  for (const std::string& variable : variables) {
    if (variable.empty() || variable.front() == '=') {
      return invalid_argument("invalid environment variable: " + variable + ": expected KEY=VALUE");
    }
    if (variable.find('=') != variable.npos) {
      *to.Add() = variable;
    } else if (const char* value = std::getenv(variable.c_str())) {
      if (!is_utf8(value)) {
        return invalid_argument("cannot pass the environment variable " + variable +
                                ": its value is not valid UTF-8");
      }
      *to.Add() = variable + "=" + value;
    }
  }
  return ok_status();
}

void drop_overridden_env(google::protobuf::RepeatedPtrField<std::string>& env) {
  std::unordered_set<std::string> seen;
  std::vector<std::string> kept;
  for (int i = env.size() - 1; i >= 0; --i) {
    std::string& variable = env[i];
    const bool is_last = seen.insert(variable.substr(0, variable.find('='))).second;
    if (is_last) kept.push_back(std::move(variable));
  }
  env.Assign(kept.rbegin(), kept.rend());
}

}  // namespace shoal
