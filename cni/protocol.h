// The execution protocol of the CNI specification (section 2): versions, commands, the variables
// that each command requires, and error codes. Nothing here does IO.
#pragma once

#include <array>
#include <boost/json/object.hpp>
#include <cstdint>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/types/result.h"

namespace shoal::cni {

enum class Version : uint8_t { k031, k040, k100, k110 };
inline constexpr std::array<std::string_view, 4> kVersions = {"0.3.1", "0.4.0", "1.0.0", "1.1.0"};

enum class Command : uint8_t { kAdd, kDel, kCheck, kGc, kStatus, kVersion };

// The specification reserves the codes below 100.
enum class Code : uint8_t {
  kIncompatibleVersion = 1,
  kUnsupportedField = 2,
  kUnknownContainer = 3,
  kInvalidEnvironment = 4,
  kIoFailure = 5,
  kDecodingFailure = 6,
  kInvalidConfig = 7,
  kTryAgainLater = 11,
  kNotAvailable = 50,
  kLimitedConnectivity = 51,
  kInUse = 100,
  kExhausted = 101,
  kPermissionDenied = 102,
  kCheckFailed = 103,
  kOther = 104,
};

struct Failure {
  Code code = Code::kOther;
  std::string message;
};

// Chooses the code by the error's class.
Failure failure_of(const Error& error);

// The CNI_* variables. An unset one is empty.
struct Environment {
  std::string command;
  std::string container_id;
  std::string netns;
  std::string ifname;
  std::string args;
};

// Returns the command, after checking the variables that it requires.
Result<Command> check_environment(const Environment& environment);

// A call of any command but VERSION, with the fields that all of them need.
struct Request {
  Command command = Command::kAdd;
  Environment environment;
  Version version = Version::k110;
  std::string name;  // of the CNI configuration, which may differ from the network's name in Shoal
  std::string socket;
  // Ends the error for a daemon that cannot be reached.
  const char* socket_remedy = ", or set \"socket\" in the network's CNI configuration";
  boost::json::object config;
};

std::variant<Request, Failure> parse_request(Command command, const Environment& environment,
                                             boost::json::value input);

// The version for an error or for the answer to VERSION: the input's, or else the newest.
std::string answer_version(const boost::json::value& input);
boost::json::object version_json(const std::string& version);
boost::json::object failure_json(const std::string& version, const Failure& failure);

// These read a field of an object. Names match regardless of case, as in Go: containerd and nerdctl
// send "HostPort". A missing or null field is empty, and another type is kInvalidArgument.
const boost::json::value* find_field(const boost::json::object& object, std::string_view name);
Result<std::string> string_field(const boost::json::object& object, std::string_view name);
Result<const boost::json::object*> object_field(const boost::json::object& object,
                                                std::string_view name);  // never null
Result<const boost::json::array*> array_field(const boost::json::object& object,
                                              std::string_view name);  // never null
Result<std::vector<std::string>> strings_field(const boost::json::object& object,
                                               std::string_view name);
Result<std::vector<const boost::json::object*>> objects_field(const boost::json::object& object,
                                                              std::string_view name);

// Reports whether `text` has the form that the specification gives to IDs and network names.
bool is_identifier(std::string_view text);
// Makes input fit for an error message.
std::string shorten(std::string_view text);
std::string quote(std::string_view text);

}  // namespace shoal::cni
