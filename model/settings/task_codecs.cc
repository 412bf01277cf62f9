// The codecs of the container settings whose JSON in a service is unlike that of a container.
#include <chrono>

#include "base/codec/text.h"
#include "base/runtime/duration.h"
#include "base/types/format.h"
#include "base/types/strings.h"
#include "model/quote.h"
#include "model/settings/access_flags.h"
#include "model/settings/container_codecs.h"
#include "model/settings/service_codecs.h"
#include "model/settings/service_shapes.h"
#include "model/spec/security_options.h"

namespace shoal::settings {
namespace {

constexpr int64_t kNanosPerSecond = 1'000'000'000;
constexpr int64_t kDefaultStopSeconds = 10;

Status read_privileges(const Reading& reading) {
  const JsonInput& in = reading.in;
  containers::ContainerSpec& container = spec_of(reading.message);
  if (in["NoNewPrivileges"].boolean()) container.add_security_options("no-new-privileges");
  const JsonInput seccomp = in["Seccomp"];
  const int mode = read_choice(seccomp["Mode"], "default unconfined custom");
  if (mode == 1) container.add_security_options("seccomp=unconfined");
  if (mode == 2) container.add_security_options("seccomp=" + seccomp["Profile"].bytes());
  if (read_choice(in["AppArmor"]["Mode"], "default disabled") == 1) {
    container.add_security_options("apparmor=unconfined");
  }
  const JsonInput selinux = in["SELinuxContext"];
  const bool disabled = selinux["Disable"].boolean();
  for (const char* key : {"User", "Role", "Type", "Level"}) {
    if (!selinux[key].has_value() || disabled) continue;
    selinux[key].reject("Shoal does not set SELinux labels: remove the label, or use AppArmor");
  }
  warn_of_ignored(in["CredentialSpec"], "it applies only to Windows", reading.warnings);
  return ok_status();
}

Value write_privileges(const Writing& writing) {
  const containers::ContainerSpec& container = spec_of(writing.message);
  constexpr std::string_view kProfile = "seccomp={";
  Value out = Value::object({});
  for (const std::string& option : container.security_options()) {
    if (option == "no-new-privileges") {
      out.set("NoNewPrivileges", true);
    } else if (option == "apparmor=unconfined") {
      out.set("AppArmor", Value::object({{"Mode", "disabled"}}));
    } else if (option == "seccomp=unconfined") {
      out.set("Seccomp", Value::object({{"Mode", "unconfined"}}));
    } else if (option.starts_with(kProfile)) {
      const std::string profile = to_base64(as_bytes(option.substr(kProfile.size() - 1)));
      out.set("Seccomp", Value::object({{"Mode", "custom"}, {"Profile", profile}}));
    }
  }
  return is_zero(out) ? Value() : out;
}

std::string security_option_name(const std::string& option) {
  return option.substr(0, option.find_first_of("=:"));
}

// Returns the option as read_privileges() spells it, or "" if Privileges cannot express it.
std::string as_privilege(const std::string& option) {
  containers::ContainerSpec spec;
  spec.add_security_options(option);
  const Result<SecurityOptions> parsed = parse_security_options(spec);
  if (!parsed) return "";
  if (parsed->no_new_privileges) return "no-new-privileges";
  if (parsed->apparmor == "unconfined") return "apparmor=unconfined";
  return parsed->seccomp.empty() || parsed->seccomp == "builtin" ? ""
                                                                 : "seccomp=" + parsed->seccomp;
}

// Each option has one place in the JSON. Otherwise, a client could not tell which value applies.
Status read_other_security_options(const Reading& reading) {
  containers::ContainerSpec& container = spec_of(reading.message);
  const auto privileges = container.security_options();
  for (const std::string& option : reading.in.strings()) {
    const std::string name = security_option_name(option);
    if (!as_privilege(option).empty()) {
      reading.in.reject("option " + quote_input(option) + " belongs in Privileges: set it there");
    } else if (std::ranges::count(privileges, name, security_option_name) != 0) {
      reading.in.reject("option " + quote_input(option) +
                        " conflicts with Privileges: omit one of them, or first run `shoal "
                        "service update --security-opt-rm " +
                        name + " SERVICE`");
    }
    container.add_security_options(option);
  }
  return ok_status();
}

Value write_other_security_options(const Writing& writing) {
  Value out = Value::array();
  for (const std::string& option : spec_of(writing.message).security_options()) {
    if (as_privilege(option).empty()) out.push(option);
  }
  return out;
}

Status remove_task_security_option(const FlagValue& value) {
  erase_where(*spec_of(value.message).mutable_security_options(), [&](const std::string& option) {
    return security_option_name(option) == security_option_name(value.text);
  });
  return ok_status();
}

// An option replaces those of the same name. Repeating one changes nothing, and replaces no task.
Status add_task_security_option(const FlagValue& value) {
  std::string option = SHOAL_TRY(inline_seccomp_profile(value.text));
  if (std::string privilege = as_privilege(option); !privilege.empty()) {
    option = std::move(privilege);
  }
  containers::ContainerSpec& container = spec_of(value.message);
  if (std::ranges::count(container.security_options(), option) != 0) return ok_status();
  SHOAL_TRY(remove_task_security_option(value));
  container.add_security_options(std::move(option));
  return ok_status();
}

// A task cannot share a namespace with another container, which may run on another node.
Status set_host_namespace(const Field& field, const std::string& mode, Message& message) {
  if (!mode.empty() && mode != "host" && mode != "private") {
    return invalid_argument("invalid namespace mode " + quote_input(mode) +
                            " for a service: expected host or private");
  }
  field.set(message, mode == "host" ? mode : std::string());
  return ok_status();
}

Status read_host_namespace(const Reading& reading) {
  const Status set = set_host_namespace(reading.field, reading.in.string(), reading.message);
  if (!set) reading.in.reject(set.error().message);
  return ok_status();
}

Status set_host_namespace_flag(const FlagValue& value) {
  const Status set = set_host_namespace(value.field, value.text, value.message);
  return set ? set : Status(set.error().wrap(value.flag));
}

// Each entry is a line of /etc/hosts: "ADDRESS NAME [ALIAS...]".
Status read_host_lines(const Reading& reading) {
  const JsonInput& in = reading.in;
  common::NameSettings& names = *spec_of(reading.message).mutable_names();
  for (const std::string& line : in.strings()) {
    const std::vector<std::string_view> words = split_words(line);
    for (size_t i = 1; i < words.size(); ++i) names.add_hosts(format("{}:{}", words[i], words[0]));
    if (words.size() > 1) continue;
    in.reject("invalid entry \"" + line.substr(0, 64) + "\": expected \"ADDRESS NAME [ALIAS...]\"");
  }
  return ok_status();
}

Value write_host_lines(const Writing& writing) {
  Value out = Value::array();
  for (const std::string& host : spec_of(writing.message).names().hosts()) {
    const size_t colon = std::min(host.find_first_of(":="), host.size());
    out.push(host.substr(std::min(colon + 1, host.size())) + " " + host.substr(0, colon));
  }
  return out;
}

// The default is not stored, so that a spec which spells it out is the same revision.
Status read_stop_grace_period(const Reading& reading) {
  if (!reading.in.present()) return ok_status();
  const int64_t nanos = reading.in.int64();
  const int64_t seconds = nanos / kNanosPerSecond + (nanos % kNanosPerSecond > 0 ? 1 : 0);
  if (nanos < 0 || seconds > UINT32_MAX) {
    reading.in.reject("the duration is out of range");
  } else if (seconds != kDefaultStopSeconds) {
    reading.field.set(reading.message, seconds);
  }
  return ok_status();
}

Value write_stop_grace_period(const Writing& writing) {
  const containers::ContainerSpec& spec = spec_of(writing.message);
  return (spec.has_stop_timeout() ? spec.stop_timeout() : kDefaultStopSeconds) * kNanosPerSecond;
}

Status set_stop_grace_period(const FlagValue& value) {
  const auto time = std::chrono::ceil<std::chrono::seconds>(SHOAL_TRY(parse_duration(value.text)));
  spec_of(value.message).set_stop_timeout(static_cast<uint32_t>(time.count()));
  return ok_status();
}

}  // namespace

constexpr Codec kPrivileges{read_privileges, write_privileges};
constexpr Codec kOtherSecurityOptions{read_other_security_options, write_other_security_options,
                                      FlagKind::kList, add_task_security_option,
                                      remove_task_security_option};
constexpr Codec kHostNamespace{read_host_namespace, write_plain, FlagKind::kText,
                               set_host_namespace_flag};
constexpr Codec kHostLines{read_host_lines, write_host_lines};
constexpr Codec kStopGracePeriod{read_stop_grace_period, write_stop_grace_period, FlagKind::kValue,
                                 set_stop_grace_period};

std::string shapes::mount_key(const Message& mount) {
  return static_cast<const containers::Mount&>(mount).target();
}

}  // namespace shoal::settings
