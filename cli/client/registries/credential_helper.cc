#include "cli/client/registries/credential_helper.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>

#include "base/runtime/unique_fd.h"
#include "cli/client/system/supervised_process.h"
#include "model/quote.h"

namespace shoal::cli {
namespace {

constexpr size_t kMaxHelperOutputBytes = 1U << 20;

// Closes the pipe when it returns, so a helper that keeps writing gets SIGPIPE.
std::string read_helper_output(UniqueFd pipe) {
  std::string out;
  std::array<char, 4096> buffer{};
  while (out.size() < kMaxHelperOutputBytes) {
    const ssize_t size = read(pipe.get(), buffer.data(), buffer.size());
    if (size < 0 && errno == EINTR) continue;
    if (size <= 0) break;
    out.append(buffer.data(), static_cast<size_t>(size));
  }
  return out;
}

}  // namespace

Result<std::string> run_credential_helper(const std::string& name, const std::string& action,
                                          const std::string& input) {
  if (name.find('/') != std::string::npos) {
    return invalid_argument("invalid credential helper " + quote_input(name) +
                            ": expected a name such as \"pass\"");
  }
  std::string program = "docker-credential-" + name;
  const auto cannot_run = [&program](int error) {
    return internal_error("cannot run credential helper " + quote_input(program) + ": " +
                          std::strerror(error));
  };
  // A file in memory, unlike a pipe, cannot block or raise SIGPIPE if the helper does not read it.
  const UniqueFd in(memfd_create("credential-helper", MFD_CLOEXEC));
  std::array<int, 2> ends{};
  if (!in.valid() ||
      pwrite(in.get(), input.data(), input.size(), 0) != static_cast<ssize_t>(input.size()) ||
      pipe2(ends.data(), O_CLOEXEC) != 0) {
    return cannot_run(errno);
  }
  UniqueFd reader(ends[0]);
  pid_t pid = 0;
  const int error = spawn_supervised({{program, action}, {in.get(), ends[1], STDERR_FILENO}}, pid);
  close(ends[1]);
  if (error != 0) return cannot_run(error);

  std::string output = read_helper_output(std::move(reader));
  int status = 0;
  while (waitpid(pid, &status, 0) < 0) {
    if (errno != EINTR) return cannot_run(errno);
  }
  if (WIFEXITED(status) && WEXITSTATUS(status) == 0) return output;
  // The protocol has no error codes. This sentence is its way to say "not found".
  if (output.starts_with("credentials not found in native keychain")) {
    return not_found("the credential helper has no such credentials");
  }
  // A helper prints its error in place of the result. A partial result may hold the secret.
  const std::string reason = output.substr(0, output.find_first_of("{\n"));
  return internal_error("credential helper " + quote_input(program) + " failed" +
                        (reason.empty() ? "" : ": " + quote_input(reason)));
}

}  // namespace shoal::cli
