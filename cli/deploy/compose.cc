#include "cli/deploy/compose.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/wait.h>

#include <array>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <iostream>
#include <ranges>

#include "base/runtime/standard_streams.h"
#include "base/runtime/unique_fd.h"
#include "base/types/format.h"
#include "base/types/strings.h"
#include "cli/client/system/supervised_process.h"
#include "model/deploy_builds.h"

namespace shoal::cli::deploy {
namespace {

namespace fs = std::filesystem;
using namespace std::chrono_literals;

constexpr size_t kMaxModelBytes = size_t{16} << 20;
// An `include` may have to fetch a repository.
constexpr std::chrono::minutes kReadTimeout = 2min;
// A step of a build can be silent for a long time.
constexpr std::chrono::minutes kBuildTimeout = 2h;
constexpr size_t kBuildLogBytes = 3000;

struct Run {
  std::vector<std::string> arguments;
  std::string input{};
  enum class Errors { kDiscarded, kShown, kInOutput } errors = Errors::kDiscarded;
  std::chrono::minutes silence = kReadTimeout;
  // It may shorten the output that has arrived so far.
  std::function<void(std::string&)> on_output{};
};

Status collect_output(const Run& run, int from, std::string& output) {
  std::array<char, 16384> chunk{};
  while (output.size() <= kMaxModelBytes) {
    pollfd readable{from, POLLIN, 0};
    if (poll(&readable, 1, static_cast<int>(run.silence / 1ms)) == 0) {
      return deadline_exceeded("Compose has printed nothing for " +
                               std::to_string(run.silence.count()) + " minutes");
    }
    const ssize_t size = read(from, chunk.data(), chunk.size());
    if (size < 0 && errno == EINTR) continue;
    if (size <= 0) return ok_status();
    output.append(chunk.data(), static_cast<size_t>(size));
    if (run.on_output) run.on_output(output);
  }
  return resource_exhausted("Compose has printed more than 16 MiB");
}

// Returns false if the program has failed. run_program() can neither give a program its standard
// input nor pass on its warnings.
Result<bool> run_compose(const Run& run, std::string& output) {
  const UniqueFd input(memfd_create("input", MFD_CLOEXEC));
  std::array<int, 2> ends{};
  if (pwrite(input.get(), run.input.data(), run.input.size(), 0) != std::ssize(run.input) ||
      pipe2(ends.data(), O_CLOEXEC) != 0) {
    return internal_error(std::string("cannot run Compose: ") + std::strerror(errno));
  }
  const UniqueFd from(ends[0]);
  UniqueFd to(ends[1]);
  const int errors = run.errors == Run::Errors::kShown      ? STDERR_FILENO
                     : run.errors == Run::Errors::kInOutput ? to.get()
                                                            : SpawnOptions::kDevNull;
  pid_t pid = 0;
  if (const int error = spawn_supervised({run.arguments, {input.get(), to.get(), errors}}, pid)) {
    return not_found("cannot run " + run.arguments[0] + ": " + std::strerror(error));
  }
  to = UniqueFd();
  const Status collected = collect_output(run, from.get(), output);
  if (!collected) kill(pid, SIGTERM);
  int status = 0;
  while (waitpid(pid, &status, 0) < 0 && errno == EINTR) {
  }
  SHOAL_TRY(collected);
  return status == 0;
}

Result<std::string> output_of(const Run& run) {
  std::string output;
  if (SHOAL_TRY(run_compose(run, output))) return output;
  return invalid_argument("Compose cannot read the project, so nothing was changed");
}

std::string last_line_of(const std::string& text) {
  const std::string trimmed = text.substr(0, text.find_last_not_of(" \r\n") + 1);
  return trimmed.substr(trimmed.find_last_of("\r\n") + 1);
}

}  // namespace

Result<Compose> Compose::find(const DeployCommand& command) {
  Compose compose;
  compose.command_ = command;
  std::string too_old;
  for (const char* words : {"docker compose", "docker-compose"}) {
    compose.program_ = std::ranges::to<std::vector<std::string>>(split(words, ' '));
    Run run{compose.program_};
    migrate::append(run.arguments, {"version", "--short"});
    const Result<std::string> version = output_of(run);
    if (!version) continue;
    compose.version_ = last_line_of(*version);
    if (compose.version_.starts_with("1.")) {
      too_old = format(", and {} is {}", words, compose.version_);
      continue;
    }
    if (std::ranges::count(command.files, "-") != 0) {
      compose.input_ = SHOAL_TRY(read_standard_input(kMaxModelBytes));
    }
    return compose;
  }
  return not_found("`shoal deploy` needs Docker Compose 2 or later" + too_old +
                   ": install docker-compose on Debian 13, docker-compose-v2 on Ubuntu, or "
                   "docker-compose-plugin from Docker's repository");
}

std::vector<std::string> Compose::arguments(const std::vector<std::string>& more) const {
  std::vector<std::string> words = program_;
  for (const std::string& file : command_.files) words.push_back("--file=" + file);
  for (const std::string& file : command_.env_files) words.push_back("--env-file=" + file);
  for (const std::string& profile : command_.profiles) words.push_back("--profile=" + profile);
  if (!command_.project.empty()) words.push_back("--project-name=" + command_.project);
  migrate::append(words, more);
  return words;
}

Result<Project> Compose::read() const {
  const std::string json = SHOAL_TRY(
      output_of({arguments({"config", "--format", "json"}), input_, Run::Errors::kShown}));
  Project project = SHOAL_TRY(read_project(json, version_));
  project.has_buildkit = getenv("BUILDX_BUILDER") != nullptr;
  return project;
}

Result<std::set<std::string>> Compose::all_services() const {
  const std::string text =
      SHOAL_TRY(output_of({arguments({"--profile=*", "config", "--services"}), input_}));
  return std::ranges::to<std::set<std::string>>(split(text, '\n'));
}

std::string Compose::directory() const { return project_directory(command_.files); }

std::string project_directory(const std::vector<std::string>& files) {
  std::error_code error;
  const fs::path here = fs::current_path(error);
  const char* const variable = getenv("COMPOSE_FILE");
  if (!files.empty()) return (here / files.front()).parent_path();
  if (variable != nullptr && *variable != '\0')
    return (here / split(variable, ':')[0]).parent_path();
  for (fs::path above = here; above.has_relative_path(); above = above.parent_path()) {
    for (const char* name :
         {"compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"}) {
      if (fs::exists(above / name, error)) return above;
    }
  }
  return here;
}

// The model omits the value of a secret that comes from a variable. Compose therefore reads a
// second project in the same directory, whose only service has these variables.
Result<std::map<std::string, std::string>> Compose::variables(
    const std::set<std::string>& names) const {
  std::map<std::string, std::string> values;
  if (names.empty()) return values;
  Value probe;
  put(probe, "services.probe.image", "probe");
  put(probe, "services.probe.environment", array_of(names));
  Compose other = *this;
  other.command_.files = {"-"};
  other.command_.project = "probe";
  const auto words =
      other.arguments({"--project-directory=" + directory(), "config", "--format", "json"});
  const std::string json = SHOAL_TRY(output_of({words, probe.json()}));
  const Project project = SHOAL_TRY(read_project(json, version_));
  for (const auto& [name, value] : members_at(project.model, "services.probe.environment")) {
    if (!value.is_null()) values[name] = value.text();
  }
  return values;
}

Status Compose::build(const Project& project, const std::vector<std::string>& services,
                      const std::function<void(const std::string&)>& show) const {
  Run run{arguments({"build"}), input_, Run::Errors::kInOutput, kBuildTimeout};
  if (!project.has_buildkit) {
    run.arguments.push_back(format("--build-arg={}={}", kDeployBuildArgument, project.name));
  }
  run.arguments.emplace_back("--");
  migrate::append(run.arguments, services);
  run.on_output = [&show](std::string& output) {
    if (output.size() > 2 * kBuildLogBytes) {
      output.erase(0, output.size() - kBuildLogBytes);
      output.erase(0, output.find('\n') + 1);
    }
    show(last_line_of(output));
  };
  std::string output;
  const Result<bool> built = run_compose(run, output);
  show("");
  if (SHOAL_TRY(Result<bool>(built))) return ok_status();
  std::erase(output, '\r');
  std::cerr << output;
  return internal_error("the build has failed, so nothing was changed");
}

}  // namespace shoal::cli::deploy
