#include "cni/protocol.h"

#include <algorithm>
#include <cctype>

#include "base/codec/text.h"
#include "base/codec/unicode.h"

namespace shoal::cni {
namespace {

namespace json = boost::json;

constexpr char kDefaultSocket[] = "/run/shoal/shoal.sock";
constexpr size_t kMaxIfname = 15;
// Each field of external.Owner has at most 255 bytes, and its key is CONTAINER/IFNAME.
constexpr size_t kMaxName = 255;
constexpr size_t kMaxContainerId = kMaxName - kMaxIfname - 1;
constexpr size_t kMaxSocketPath = 107;

struct CommandRule {
  std::string_view name;
  Version since;
  bool needs_container;
  bool needs_netns;
};
// In the order of Command. CNI_PATH is never required, because no other plugin is called.
constexpr std::array<CommandRule, 6> kCommands = {{{"ADD", Version::k031, true, true},
                                                   {"DEL", Version::k031, true, false},
                                                   {"CHECK", Version::k040, true, true},
                                                   {"GC", Version::k110, false, false},
                                                   {"STATUS", Version::k110, false, false},
                                                   {"VERSION", Version::k031, false, false}}};

Error wrong_type(std::string_view name, std::string_view expected) {
  return invalid_argument("invalid field " + quote(name) + ": expected " + std::string(expected));
}

Status check_identifier(std::string_view what, std::string_view text, size_t max_size) {
  if (is_identifier(text) && text.size() <= max_size) return ok_status();
  return invalid_argument("invalid " + std::string(what) + " " + quote(text) + ": expected 1 to " +
                          std::to_string(max_size) +
                          " letters, digits, \"_\", \".\" and \"-\", starting with a letter or "
                          "digit");
}

// The kernel would replace "%d" in a name by a number.
Status check_ifname(const std::string& name) {
  if (name.size() <= kMaxIfname && name != "." && name != ".." && is_utf8(name) &&
      name.find_first_of("/:% \t\n\v\f\r") == std::string::npos) {
    return ok_status();
  }
  return invalid_argument("invalid CNI_IFNAME " + quote(name) +
                          ": expected an interface name of at most 15 bytes, without \"/\", "
                          "\":\", \"%\" or white space");
}

Status read_common_fields(Request& request) {
  request.name = SHOAL_TRY(string_field(request.config, "name"));
  if (request.name.empty()) return invalid_argument("the configuration has no \"name\"");
  SHOAL_TRY(check_identifier("configuration name", request.name, kMaxName));
  request.socket = SHOAL_TRY(string_field(request.config, "socket"));
  if (request.socket.empty()) request.socket = kDefaultSocket;
  if (request.socket.front() != '/' || request.socket.size() > kMaxSocketPath ||
      request.socket.find('\0') != std::string::npos) {
    return wrong_type("socket", "an absolute path of at most 107 bytes");
  }
  return ok_status();
}

}  // namespace

Failure failure_of(const Error& error) {
  switch (error.code) {
    case ErrorClass::kInvalidArgument:
    case ErrorClass::kNotFound:
      return {Code::kInvalidConfig, error.message};
    case ErrorClass::kUnavailable:
    case ErrorClass::kDeadlineExceeded:
      return {Code::kTryAgainLater, error.message};
    case ErrorClass::kAlreadyExists:
      return {Code::kInUse, error.message};
    case ErrorClass::kResourceExhausted:
      return {Code::kExhausted, error.message};
    case ErrorClass::kPermissionDenied:
      return {Code::kPermissionDenied, error.message};
    default:
      return {Code::kOther, error.message};
  }
}

Result<Command> check_environment(const Environment& environment) {
  const auto* const rule =
      std::ranges::find(kCommands, std::string_view(environment.command), &CommandRule::name);
  if (rule == kCommands.end()) {
    return invalid_argument("unknown CNI_COMMAND " + quote(environment.command) +
                            ": expected ADD, DEL, CHECK, GC, STATUS or VERSION");
  }
  std::string missing;
  if (rule->needs_container && environment.container_id.empty()) missing += ", CNI_CONTAINERID";
  if (rule->needs_netns && environment.netns.empty()) missing += ", CNI_NETNS";
  if (rule->needs_container && environment.ifname.empty()) missing += ", CNI_IFNAME";
  if (!missing.empty()) {
    return invalid_argument(
        environment.command +
        " requires environment variables that are not set:" + missing.substr(1));
  }
  if (rule->needs_container) {
    SHOAL_TRY(check_identifier("CNI_CONTAINERID", environment.container_id, kMaxContainerId));
    SHOAL_TRY(check_ifname(environment.ifname));
  }
  if (rule->needs_netns && (environment.netns.front() != '/' || !is_utf8(environment.netns))) {
    return invalid_argument("invalid CNI_NETNS " + quote(environment.netns) +
                            ": expected the absolute path of a network namespace");
  }
  return static_cast<Command>(rule - kCommands.begin());
}

std::variant<Request, Failure> parse_request(Command command, const Environment& environment,
                                             json::value input) {
  if (!input.is_object()) {
    return Failure{Code::kDecodingFailure, "the configuration is not a JSON object"};
  }
  Request request{.command = command, .environment = environment};
  request.config = std::move(input.get_object());
  const Result<std::string> version = string_field(request.config, "cniVersion");
  if (!version) return Failure{Code::kDecodingFailure, version.error().message};
  const auto* const known = std::ranges::find(kVersions, std::string_view(*version));
  if (known == kVersions.end()) {
    return Failure{Code::kIncompatibleVersion, "unsupported cniVersion " + quote(*version) +
                                                   ": expected 0.3.1, 0.4.0, 1.0.0 or 1.1.0"};
  }
  request.version = static_cast<Version>(known - kVersions.begin());
  const Version since = kCommands.at(static_cast<size_t>(command)).since;
  if (request.version < since) {
    return Failure{Code::kIncompatibleVersion,
                   "cniVersion " + *version + " has no command " + environment.command + ": use " +
                       std::string(kVersions.at(static_cast<size_t>(since))) + " or later"};
  }
  if (const Status read = read_common_fields(request); !read) return failure_of(read.error());
  return request;
}

std::string answer_version(const json::value& input) {
  if (input.is_object()) {
    const Result<std::string> version = string_field(input.get_object(), "cniVersion");
    if (version && !version->empty()) return shorten(*version);
  }
  return std::string(kVersions.back());
}

json::object version_json(const std::string& version) {
  json::array supported;
  for (const std::string_view each : kVersions) supported.emplace_back(each);
  json::object out;
  out["cniVersion"] = version;
  out["supportedVersions"] = std::move(supported);
  return out;
}

json::object failure_json(const std::string& version, const Failure& failure) {
  json::object out;
  out["cniVersion"] = version;
  out["code"] = static_cast<int>(failure.code);
  out["msg"] = escape_line(failure.message);
  return out;
}

const json::value* find_field(const json::object& object, std::string_view name) {
  const json::value* found = object.if_contains(name);
  for (auto field = object.begin(); found == nullptr && field != object.end(); ++field) {
    if (equal_ignoring_case(field->key(), name)) found = &field->value();
  }
  return found == nullptr || found->is_null() ? nullptr : found;
}

Result<std::string> string_field(const json::object& object, std::string_view name) {
  const json::value* const value = find_field(object, name);
  if (value == nullptr) return std::string();
  if (!value->is_string()) return wrong_type(name, "a string");
  return std::string(value->get_string());
}

Result<const json::object*> object_field(const json::object& object, std::string_view name) {
  static const json::object kEmpty;
  const json::value* const value = find_field(object, name);
  if (value == nullptr) return &kEmpty;
  if (!value->is_object()) return wrong_type(name, "an object");
  return &value->get_object();
}

Result<const json::array*> array_field(const json::object& object, std::string_view name) {
  static const json::array kEmpty;
  const json::value* const value = find_field(object, name);
  if (value == nullptr) return &kEmpty;
  if (!value->is_array()) return wrong_type(name, "a list");
  return &value->get_array();
}

Result<std::vector<std::string>> strings_field(const json::object& object, std::string_view name) {
  const json::array* const items = SHOAL_TRY(array_field(object, name));
  std::vector<std::string> out;
  for (const json::value& item : *items) {
    if (!item.is_string()) return wrong_type(name, "a list of strings");
    out.emplace_back(item.get_string());
  }
  return out;
}

Result<std::vector<const json::object*>> objects_field(const json::object& object,
                                                       std::string_view name) {
  const json::array* const items = SHOAL_TRY(array_field(object, name));
  std::vector<const json::object*> out;
  for (const json::value& item : *items) {
    if (!item.is_object()) return wrong_type(name, "a list of objects");
    out.push_back(&item.get_object());
  }
  return out;
}

bool is_identifier(std::string_view text) {
  return !text.empty() && std::isalnum(static_cast<unsigned char>(text.front())) != 0 &&
         std::ranges::all_of(text, [](unsigned char c) {
           return std::isalnum(c) != 0 || c == '_' || c == '.' || c == '-';
         });
}

std::string shorten(std::string_view text) {
  constexpr size_t kMaxShown = 120;
  return escape_line(utf8_prefix(text, kMaxShown)) + (text.size() > kMaxShown ? "..." : "");
}

std::string quote(std::string_view text) { return "\"" + shorten(text) + "\""; }

}  // namespace shoal::cni
