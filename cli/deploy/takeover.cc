#include "cli/deploy/takeover.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <cstdlib>
#include <filesystem>

#include "base/types/format.h"
#include "base/types/strings.h"
#include "cli/deploy/plan/docker_copies.h"
#include "model/spec/mount_rules.h"

namespace shoal::cli::deploy {

ProjectDirectory identify_directory(const std::string& path) {
  ProjectDirectory directory{clean_path(path), ""};
  // Compose spells its paths as the shell does, with the links unresolved.
  const char* const logical = getenv("PWD");
  std::error_code error;
  for (std::filesystem::path above = logical == nullptr ? "" : logical;
       above.is_absolute() && above.has_relative_path(); above = above.parent_path()) {
    if (std::filesystem::equivalent(above, path, error)) directory.path = above;
  }
  struct statx found{};
  if (statx(AT_FDCWD, path.c_str(), 0, STATX_INO | STATX_BTIME, &found) == 0) {
    // A new directory can get the inode of a removed one.
    const uint32_t born = (found.stx_mask & STATX_BTIME) != 0 ? found.stx_btime.tv_nsec : 0;
    directory.identity = format("{}-{}", found.stx_ino, born);
  }
  return directory;
}

void Takeover::examine(Plan& plan, const ProjectDirectory& directory) {
  Value::Array writers;
  if (const Value input = question_about_writers(plan.stack, facts_, directory); !input.is_null()) {
    if (const Result<Value> answer = ask(facts_.self, "find-writers", input)) {
      writers = items_at(*answer, "Writers");
    } else {
      plan.stack.warnings.insert("cannot look for containers that use the project's files on " +
                                 answer.error().message);
    }
  }
  find_second_servers(plan, facts_, directory, writers);
  // Measuring volumes takes time, and a project that still runs has its refusal already.
  if (!plan.stack.refusals.empty()) return;
  for (const auto& [node, question] : review_docker_data(plan, facts_)) {
    plan_docker_copies(plan, facts_, node, question, ask(node, "examine-project", question));
  }
}

Status Takeover::keep_stopped(const std::string& project, const DockerRestarts& planned) {
  const Result<Value> done =
      ask(planned.node, "keep-stopped", Value::object({{"Project", project}}));
  if (done) return ok_status();
  return Error{done.error().code,
               format("cannot keep Docker from starting the old containers at boot on {}; run "
                      "`docker update --restart=unless-stopped {}` there, and deploy again",
                      done.error().message, join(planned.names, " "))};
}

Status Takeover::copy(const VolumeCopy& planned) {
  const DockerVolume& volume = planned.volume;
  const Value input =
      Value::object({{"Name", volume.name}, {"Source", volume.source}, {"Labels", planned.labels}});
  const Result<Value> done = ask(volume.node, "import-volume", input);
  if (done) return ok_status();
  return Error{done.error().code,
               done.error().message + "; no service was changed, so you can deploy again"};
}

Result<Value> Takeover::ask(const std::string& node, const char* step, const Value& input) {
  const migrate::Host host{.name = facts_.hostname(node), .shoal_node = node};
  migrate::Steps steps;
  steps[&host] = migrate::step_named(step, members_at(input, ""));
  return fleet_.try_steps(steps).at(&host);
}

}  // namespace shoal::cli::deploy
