// shoal-cni: the CNI plugin and, when it gets arguments, the netavark plugin. See cni/README.md.
#include <poll.h>
#include <unistd.h>

#include <array>
#include <boost/json/serialize.hpp>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <vector>

#include "base/codec/json.h"
#include "base/codec/unicode.h"
#include "base/version/version.h"
#include "cni/commands.h"
#include "cni/netavark.h"

namespace shoal::cni {
namespace {

// This holds the 32,768 port mappings that an endpoint can have.
constexpr size_t kMaxInputBytes = 4U << 20;
// A person who asks for VERSION provides no input, and the reference plugins do not wait for it.
constexpr int kVersionInputWaitMs = 500;

std::string variable(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

// `wait_ms` is poll()'s timeout. The input ends when it has passed.
Result<std::string> read_input(int wait_ms) {
  std::string input;
  std::array<char, 16384> buffer{};
  while (input.size() <= kMaxInputBytes) {
    pollfd readable{.fd = STDIN_FILENO, .events = POLLIN, .revents = 0};
    if (poll(&readable, 1, wait_ms) == 0) return input;
    const ssize_t size = read(STDIN_FILENO, buffer.data(), buffer.size());
    if (size == 0) return input;
    if (size > 0) {
      input.append(buffer.data(), static_cast<size_t>(size));
    } else if (errno != EINTR && errno != EAGAIN) {
      return unavailable(std::string("cannot read the configuration: ") + std::strerror(errno));
    }
  }
  return invalid_argument("the configuration is larger than 4 MiB");
}

Result<boost::json::value> read_json(int wait_ms) {
  const std::string text = SHOAL_TRY(read_input(wait_ms));
  Result<boost::json::value> value = parse_json(text);
  if (!value) return value.error().wrap("cannot decode the configuration");
  return value;
}

Outcome execute(const Environment& environment, std::string& version) {
  const Result<Command> command = check_environment(environment);
  const bool needs_input = command && *command != Command::kVersion;
  Result<boost::json::value> input = read_json(needs_input ? -1 : kVersionInputWaitMs);
  if (input) version = answer_version(*input);
  if (!command) return Failure{Code::kInvalidEnvironment, command.error().message};
  if (!needs_input) return version_json(version);
  if (!input) {
    const bool unreadable = input.error().code == ErrorClass::kUnavailable;
    return Failure{unreadable ? Code::kIoFailure : Code::kDecodingFailure, input.error().message};
  }
  const auto request = parse_request(*command, environment, std::move(*input));
  if (const auto* const failure = std::get_if<Failure>(&request)) return *failure;
  return run(std::get<Request>(request));
}

bool print(const boost::json::object& object) {
  return std::puts(boost::json::serialize(object).c_str()) >= 0 && std::fflush(stdout) == 0;
}

// `teardown` has no answer.
Outcome execute_netavark(const std::vector<std::string>& arguments) {
  const auto answer = [](const Result<boost::json::object>& result) {
    return result ? Outcome(*result) : Outcome(failure_of(result.error()));
  };
  const std::string& command = arguments.front();
  if (command == "info") {
    boost::json::object info;
    info["version"] = version_and_commit();
    info["api_version"] = "1.0.0";
    return info;
  }
  if (arguments.size() != (command == "create" ? 1 : 2)) {
    return Failure{Code::kOther, "expected info, create, setup NETNS or teardown NETNS"};
  }
  const Result<boost::json::value> input = read_json(-1);
  if (!input) return failure_of(input.error());
  if (!input->is_object()) return Failure{Code::kOther, "the configuration is not a JSON object"};
  if (command == "create") return answer(netavark_network(input->get_object()));
  const auto request = netavark_request(command == "setup" ? Command::kAdd : Command::kDel,
                                        arguments[1], input->get_object());
  if (!request) return failure_of(request.error());
  const Outcome outcome = run(*request);
  const auto* const result = std::get_if<boost::json::object>(&outcome);
  return result == nullptr ? outcome : answer(netavark_status(*result));
}

int netavark_main(const std::vector<std::string>& arguments) {
  const Outcome outcome = execute_netavark(arguments);
  if (const auto* const failure = std::get_if<Failure>(&outcome)) {
    boost::json::object error;
    error["error"] = escape_line(failure->message);
    print(error);
    return EXIT_FAILURE;
  }
  const auto* const result = std::get_if<boost::json::object>(&outcome);
  return result == nullptr || print(*result) ? EXIT_SUCCESS : EXIT_FAILURE;
}

int plugin_main(const std::vector<std::string>& arguments) {
  for (const char* command : {"info", "create", "setup", "teardown"}) {
    if (!arguments.empty() && arguments.front() == command) return netavark_main(arguments);
  }
  const Environment environment{variable("CNI_COMMAND"), variable("CNI_CONTAINERID"),
                                variable("CNI_NETNS"), variable("CNI_IFNAME"),
                                variable("CNI_ARGS")};
  if (environment.command.empty()) {
    std::string versions;
    for (const std::string_view each : kVersions) versions.append(", ").append(each);
    (void)std::fprintf(stderr,
                       "shoal-cni version %s\n"
                       "This CNI plugin attaches containers to Shoal's networks. A runtime such as "
                       "Podman runs it\nwith CNI_COMMAND set, and with the configuration "
                       "{\"type\": \"shoal-cni\", \"network\": \"NAME\"}.\n"
                       "CNI protocol versions supported:%s\n"
                       "It is also the netavark plugin \"shoal\": podman network create -d shoal "
                       "NAME\n",
                       version_and_commit().c_str(), versions.substr(1).c_str());
    return EXIT_SUCCESS;
  }
  std::string version(kVersions.back());
  const Outcome outcome = execute(environment, version);
  if (const auto* const failure = std::get_if<Failure>(&outcome)) {
    print(failure_json(version, *failure));
    return EXIT_FAILURE;
  }
  const auto* const result = std::get_if<boost::json::object>(&outcome);
  return result == nullptr || print(*result) ? EXIT_SUCCESS : EXIT_FAILURE;
}

}  // namespace
}  // namespace shoal::cni

int main(int argc, char** argv) {
  try {
    return shoal::cni::plugin_main({argv + 1, argv + argc});
  } catch (const std::exception& error) {
    (void)std::fprintf(stderr, "shoal-cni: %s\n", error.what());
    return EXIT_FAILURE;
  }
}
