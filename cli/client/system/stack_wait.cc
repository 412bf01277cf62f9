#include "cli/client/system/stack_wait.h"

#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <map>
#include <set>

#include "base/codec/unicode.h"
#include "base/types/format.h"
#include "cli/client/execute.h"
#include "cli/client/services/service_follow.h"
#include "cli/client/system/docker_client.h"
#include "model/container/project.h"
#include "proto/control.pb.h"

namespace shoal::cli {
namespace {

// Returns the stack's services by their IDs.
Result<std::map<std::string, services::Service>> stored_stack(Client& client,
                                                              const std::string& stack) {
  const auto listed = SHOAL_TRY(client.call(kListServices, control::ListServicesRequest()));
  std::map<std::string, services::Service> out;
  for (const control::ServiceState& state : listed.services()) {
    const auto& labels = state.service().spec().labels();
    const auto label = labels.find(shoal::kStackLabel);
    if (label != labels.end() && label->second == stack) {
      out.emplace(state.service().id(), state.service());
    }
  }
  return out;
}

// Unlike spawn_process(), a fork passes on the descriptors that `-c <(command)` needs.
Result<int> docker_client_exit_code(const DockerCommand& command, const std::string& socket) {
  const pid_t parent = getpid();
  const pid_t child = fork();
  if (child == 0) {
    if (prctl(PR_SET_PDEATHSIG, SIGTERM) != 0 || getppid() != parent) _exit(1);
    const Error error = run_docker_client(command, socket);
    std::fprintf(stderr, "shoal: %s\n", escape_line(error.message).c_str());
    _exit(exit_code(error.code));
  }
  int status = 0;
  if (child < 0 || TEMP_FAILURE_RETRY(waitpid(child, &status, 0)) != child) {
    return internal_error(format("cannot run docker: {}", std::strerror(errno)));
  }
  constexpr int kSignalBase = 128;  // as in a shell
  return WIFEXITED(status) ? WEXITSTATUS(status) : kSignalBase + WTERMSIG(status);
}

}  // namespace

std::optional<std::string> awaited_stack(const std::vector<std::string>& arguments) {
  static const std::set<std::string> kFalse = {"0", "f", "F", "false", "False", "FALSE"};
  static const std::set<std::string> kTakeValues = {"--compose-file", "--orchestrator",
                                                    "--resolve-image"};
  std::vector<std::string> operands;
  bool waits = false;
  for (size_t i = 0; i < arguments.size(); ++i) {
    const std::string& word = arguments[i];
    if (!word.starts_with('-')) {
      operands.push_back(word);
      continue;
    }
    // Short flags can be combined, as in -qc FILE and -qd=false.
    const size_t end = std::min(word.find_first_not_of("dq", 1), word.size());
    const size_t equals = word.find('=');
    if (kTakeValues.contains(word) || word.substr(end) == "c") {
      ++i;
    } else if (word.substr(0, equals) == "--detach" || word[end - 1] == 'd') {
      waits = equals != std::string::npos && kFalse.contains(word.substr(equals + 1));
    }
  }
  const bool deploys = operands.size() == 2 && (operands[0] == "deploy" || operands[0] == "up");
  return waits && deploys ? std::optional(operands[1]) : std::nullopt;
}

Status deploy_and_await_stack(Client& client, const DockerCommand& command,
                              const std::string& stack, int& code) {
  const auto before = SHOAL_TRY(stored_stack(client, stack));
  code = SHOAL_TRY(docker_client_exit_code(command, client.socket()));
  if (code != 0) return ok_status();
  const auto after = SHOAL_TRY(stored_stack(client, stack));
  Output output;
  output.quiet = true;
  ErrorList errors;
  for (const auto& [id, service] : after) {
    // An earlier deployment may have left a service rolled back to the spec that this one has.
    const auto earlier = before.find(id);
    const bool changed =
        earlier == before.end() || earlier->second.spec_version() != service.spec_version();
    const auto state = service.update().state();
    if (!changed || service.stopped() || state == services::UpdateStatus::NONE ||
        state == services::UpdateStatus::COMPLETED) {
      continue;
    }
    std::string printed;
    const Status updated = follow_service(client, output, id, false, printed);
    if (!updated) errors.add(updated.error());
  }
  return errors.empty() ? ok_status() : Status(errors.join());
}

}  // namespace shoal::cli
