#include "cli/deploy/plan/docker_copies.h"

#include <algorithm>

#include "base/types/format.h"
#include "cli/deploy/plan/data_facts.h"
#include "cli/deploy/plan/docker_sources.h"
#include "cli/migrate/plan/copies.h"
#include "model/spec/mount_rules.h"

namespace shoal::cli::deploy {
namespace {

// The volumes of further replicas get no warnings of their own.
constexpr uint64_t kMaxReviewedReplicas = 8;

struct MountedVolume {
  const Service* service;
  const Value* mount;
  bool anonymous;
  bool is_new;  // No deployed service of the project mounts it yet.
};

std::map<std::string, MountedVolume> mounted_volumes(const Stack& stack, const Facts& facts) {
  constexpr std::string_view kSlot = "{{.Task.Slot}}";
  std::map<std::string, MountedVolume> volumes;
  for (const Service& service : stack.services) {
    const uint64_t replicas = std::clamp<uint64_t>(number_at(service.spec, migrate::kReplicasPath),
                                                   1, kMaxReviewedReplicas);
    for (const Value& mount : items_at(service.spec, kMountsPath)) {
      const std::string source = text_at(mount, "Source");
      const bool anonymous = source.ends_with(kSlot);
      if (text_at(mount, "Type") != "volume" || (anonymous && service.is_job())) continue;
      const bool is_new = std::ranges::none_of(facts.services, [&](const auto& each) {
        return each.second.stack() == stack.name &&
               find_item(items_at(each.second.spec(), kMountsPath), "Source", source) != nullptr;
      });
      for (uint64_t slot = 1; slot <= (anonymous ? replicas : 1); ++slot) {
        std::string name = source;
        if (anonymous) name = source.substr(0, source.size() - kSlot.size()) + std::to_string(slot);
        volumes.try_emplace(name, MountedVolume{&service, &mount, anonymous, is_new});
      }
    }
  }
  return volumes;
}

bool names_other_storage(const Value& mount) {
  return !members_at(mount, "VolumeOptions.DriverConfig.Options").empty() ||
         names_volume_plugin(text_at(mount, "VolumeOptions.DriverConfig.Name"));
}

std::set<std::string> holders_in_shoal(const Facts& facts, const std::string& name) {
  const auto recorded = facts.recorded_nodes.find(name);
  if (recorded != facts.recorded_nodes.end()) return {recorded->second};
  const std::vector<std::string> nodes = holders_of(facts, name);
  return {nodes.begin(), nodes.end()};
}

void refuse_outdated(Stack& stack, const std::string& name, const std::string& host, bool empty) {
  stack.refusals.insert(
      format("volume {} on {}{}, and Docker's is newer; run `shoal volume rm {}` there and deploy "
             "again, which copies Docker's",
             name, host, empty ? " is empty" : " is an unchanged copy", name));
}

bool is_to_be_copied(const Stack& stack, const std::string& name, const std::string& node) {
  return std::ranges::any_of(stack.docker_volumes, [&](const DockerVolume& each) {
    return each.name == name && each.node == node;
  });
}

class DockerReview {
 public:
  DockerReview(Plan& plan, const Facts& facts) : plan_(plan), stack_(plan.stack), facts_(facts) {}

  std::map<std::string, Value> run() {
    const std::map<std::string, MountedVolume> volumes = mounted_volumes(stack_, facts_);
    std::erase_if(stack_.docker_volumes, [&volumes](const DockerVolume& each) {
      return !volumes.contains(each.name) || names_other_storage(*volumes.at(each.name).mount);
    });
    for (const auto& [name, volume] : volumes) {
      if (volume.is_new) review_volume(name, volume);
    }
    for (const DockerVolume& each : stack_.docker_volumes) ask_about(each);
    for (const auto& [node, survey] : facts_.surveys) {
      for (const Value& container : items_at(survey, "Docker.Containers")) {
        if (text_at(container, "Compose.Project") != stack_.name) continue;
        put(questions_[node], "Project", stack_.name);
        note_unknown_image(at(container, "Compose"));
      }
    }
    return questions_;
  }

 private:
  void ask_about(const DockerVolume& volume) {
    put(questions_[volume.node], "Project", stack_.name);
    put_entry(questions_[volume.node], "Sources", volume.name, volume.source);
  }

  void review_volume(const std::string& name, const MountedVolume& volume) {
    const std::set<std::string> holders = holders_in_shoal(facts_, name);
    const bool placed = std::ranges::count(stack_.docker_volumes, name, &DockerVolume::name) != 0;
    const bool elsewhere = names_other_storage(*volume.mount);
    const bool lacks_files =
        !placed && !elsewhere && std::ranges::all_of(holders, [&](const std::string& node) {
          return content_of(facts_, node, name) == Content::kEmpty;
        });
    const bool missing = lacks_files && holders.empty();
    const Value& mode = at(volume.service->spec, "Mode");
    const bool global = mode.find("Global") != nullptr || mode.find("GlobalJob") != nullptr;
    if (lacks_files && !global) review_stopped_dockerds(name);
    for (const DockerVolume& found : docker_sources(facts_, stack_.name, name)) {
      if (is_to_be_copied(stack_, name, found.node)) continue;
      const Value* const definition =
          find_item(items_at(facts_.surveys.at(found.node), "Docker.Volumes"), "Name", name);
      if (elsewhere && definition != nullptr && !migrate::is_plain_volume(*definition)) continue;
      if (!elsewhere && !global && holders.contains(found.node)) {
        ask_about(found);
      } else if (lacks_files && !missing && !global && !facts_.recorded_nodes.contains(name)) {
        for (const std::string& node : holders)
          refuse_outdated(stack_, name, facts_.hostname(node), true);
      } else if (missing && !global && !volume.anonymous) {
        stack_.docker_volumes.push_back(found);  // The file itself places the service.
      } else {
        const char* const why = elsewhere           ? "the file gives it a driver or options"
                                : missing || global ? "each replica has a volume of its own"
                                                    : "its data is on another node";
        stack_.warnings.insert(
            format("{}: volume {} does not get the files of Docker's volume {} on {}, because {}",
                   volume.service->key, name, found.source, facts_.hostname(found.node), why));
      }
    }
  }

  // Without dockerd, nothing shows whether a container still writes to the files.
  void review_stopped_dockerds(const std::string& name) {
    for (const auto& [node, survey] : facts_.surveys) {
      const std::string path = entry_at(survey, "DockerFiles", name);
      if (path.empty()) continue;
      plan_.risks.push_back(
          {format("volume {} has files in {} on {}, where dockerd does not answer", name, path,
                  facts_.hostname(node)),
           "start dockerd there, so that they are copied", "starts without that data"});
    }
  }

  // Only the image shows which anonymous volumes the service has.
  void note_unknown_image(const Value& compose) {
    const auto service =
        std::ranges::find(stack_.services, text_at(compose, "Service"), &Service::key);
    if (service == stack_.services.end() || facts_.images.at(service->key).inspected ||
        facts_.service(service->name) != nullptr ||
        number_at(service->spec, migrate::kReplicasPath) != 1) {
      return;
    }
    for (const auto& [target, name] : members_at(compose, "Anonymous")) {
      if (find_item(items_at(service->spec, kMountsPath), "Target", target) != nullptr) continue;
      service->decisions.push_back(
          format("gets a copy of Docker's volume at {}, if its image has that VOLUME", target));
    }
  }

  Plan& plan_;
  Stack& stack_;
  const Facts& facts_;
  std::map<std::string, Value> questions_;
};

// The project may have run on Docker again since an earlier deployment copied the volume.
void compare_with_docker(Stack& stack, const migrate::Host& host, const std::string& name) {
  const Value& found = host.volume(name);
  const std::string newest = text_at(found, "Newest");
  if (newest == migrate::kDockerSide) {
    if (at(found, "Shoal").is_null()) return;  // The placement reports a volume that has vanished.
    refuse_outdated(stack, name, host.name, number_at(found, "Shoal.Inodes") == 0);
  } else if (newest != migrate::kShoalSide && newest != migrate::kNeitherSide && !found.is_null()) {
    const std::string problem = text_at(found, "Problem");
    stack.warnings.insert(format(
        "Shoal's volume {} on {} is used as it is, although Docker's may have other data ({})",
        name, host.name, problem.empty() ? text_at(found, "Docker.Path") : problem));
  }
}

}  // namespace

std::map<std::string, Value> review_docker_data(Plan& plan, const Facts& facts) {
  return DockerReview(plan, facts).run();
}

void plan_docker_copies(Plan& plan, const Facts& facts, const std::string& node,
                        const Value& question, const Result<Value>& answer) {
  Stack& stack = plan.stack;
  if (!answer) {
    const bool needed = std::ranges::count(stack.docker_volumes, node, &DockerVolume::node) != 0;
    (needed ? stack.refusals : stack.warnings)
        .insert("cannot examine the project's data in Docker on " + answer.error().message);
    return;
  }
  const migrate::Host host{
      .name = facts.hostname(node), .shoal = at(facts.surveys.at(node), "Shoal"), .facts = *answer};
  const std::map<std::string, MountedVolume> volumes = mounted_volumes(stack, facts);
  migrate::VolumesByHost copied;
  for (const auto& [name, source] : members_at(question, "Sources")) {
    if (!is_to_be_copied(stack, name, node)) {
      compare_with_docker(stack, host, name);
      continue;
    }
    const Value& found = host.volume(name);
    std::string problem = text_at(found, "Problem") + text_at(found, "Docker.Problem");
    if (flag_at(found, "Docker.InUse")) {
      problem =
          format("it is in use; stop the containers that `docker ps -f volume={}` lists there",
                 source.text());
    }
    if (!problem.empty()) {
      stack.refusals.insert(
          format("cannot copy Docker's volume {} on {}: {}", source.text(), host.name, problem));
    }
    copied[&host].insert(name);
    plan.copies.push_back({{name, source.text(), node},
                           host.name,
                           number_at(found, "Docker.Bytes"),
                           at(*volumes.at(name).mount, "VolumeOptions.Labels")});
  }
  for (const std::string& lack : migrate::check_space({}, copied, false)) {
    stack.refusals.insert(lack + " Make room for the copy from Docker.");
  }
  const std::vector<std::string> restarted = texts_at(host.facts, "StartedAtBoot");
  if (!restarted.empty()) plan.docker_restarts.push_back({node, host.name, restarted});
}

}  // namespace shoal::cli::deploy
