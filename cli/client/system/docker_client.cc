#include "cli/client/system/docker_client.h"

#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <vector>

#include "base/runtime/spawn.h"
#include "cli/client/system/stack_files.h"

namespace shoal::cli {
namespace {

std::vector<char*> argv_of(std::vector<std::string>& words) {
  std::vector<char*> argv;
  argv.reserve(words.size() + 1);
  for (std::string& word : words) argv.push_back(word.data());
  argv.push_back(nullptr);
  return argv;
}

// The client searches several directories for its plugins, so only it can tell.
bool has_compose_plugin() {
  pid_t pid = 0;
  const int error = spawn_process({{"docker", "compose", "version"}}, pid);
  int status = 0;
  return error == 0 && waitpid(pid, &status, 0) == pid && status == 0;
}

}  // namespace

Status direct_docker_client(const std::string& socket) {
  std::error_code error;
  const std::filesystem::path path = std::filesystem::absolute(socket, error);
  if (error) return invalid_argument("invalid socket path: " + error.message());
  setenv("DOCKER_HOST", ("unix://" + (path.parent_path() / "docker.sock").string()).c_str(), 1);
  // These would send the client to another daemon, or make it speak TLS.
  for (const char* name :
       {"DOCKER_CONTEXT", "DOCKER_TLS", "DOCKER_TLS_VERIFY", "DOCKER_CERT_PATH"}) {
    unsetenv(name);
  }
  // The daemon builds without BuildKit. A user who has chosen a builder of buildx keeps it.
  if (getenv("BUILDX_BUILDER") == nullptr) setenv("DOCKER_BUILDKIT", "0", 0);
  return ok_status();
}

Error run_docker_client(const DockerCommand& command, const std::string& socket) {
  SHOAL_TRY(direct_docker_client(socket));
  const bool compose = command.name == "compose";
  std::vector<std::string> words = {"docker", command.name};
  if (compose && !has_compose_plugin()) words = {"docker-compose"};
  words.insert(words.end(), command.arguments.begin(), command.arguments.end());
  if (command.name == "stack") {
    if (const Status matched = match_suggestion_versions(words); !matched) return matched.error();
    if (const Status kept = check_stack_ports(words); !kept) return kept.error();
  }
  // The client keeps the descriptors from the user's shell, which `-f <(command)` needs.
  execvp(words[0].c_str(), argv_of(words).data());
  if (errno != ENOENT) {
    return internal_error("cannot run " + words[0] + ": " + std::strerror(errno));
  }
  return not_found(compose ? "Docker Compose is not installed: install docker-compose-plugin from "
                             "Docker's repository, or your distribution's docker-compose"
                           : "the Docker client is not installed: install docker-cli on Debian 13, "
                             "or docker-ce-cli from Docker's repository");
}

}  // namespace shoal::cli
