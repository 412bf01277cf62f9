#include "cli/migrate/node/step.h"

#include <map>
#include <thread>

#include "base/runtime/files.h"
#include "base/runtime/standard_streams.h"
#include "cli/migrate/node/compose_projects.h"
#include "cli/migrate/node/examine.h"
#include "cli/migrate/node/images.h"
#include "cli/migrate/node/project_survey.h"
#include "cli/migrate/node/secret_reader.h"
#include "cli/migrate/node/survey.h"
#include "cli/migrate/node/volume_mover.h"

namespace shoal::cli::migrate {
namespace {

// The task of secret_reader.h ends by itself if the command that started it was killed.
constexpr std::chrono::minutes kReaderLife(10);
constexpr size_t kMaxInputBytes = size_t{16} << 20;
// The managers relay at most 1 MiB, which includes the message around the report.
constexpr size_t kMaxReportBytes = 1'000'000;

class Step {
 public:
  Step(const MigrateCommand& command, Engine& docker, Engine& shoal, const Value& input)
      : command_(command),
        input_(input),
        docker_(docker),
        shoal_(shoal),
        volumes_(docker, shoal, command.directory) {}

  Result<Value> run() {
    static const std::map<std::string, Status (Step::*)()> kSteps = {
        {"survey", &Step::survey},
        {"survey-project", &Step::find_project},
        {"examine", &Step::examine},
        {"wait", &Step::wait},
        {"copy-network", &Step::copy_network},
        {"import-reader", &Step::import_reader},
        {"read-secret", &Step::read_secret},
        {"remove-reader", &Step::remove_reader},
        {"pull-image", &Step::pull},
        {"copy-image", &Step::copy},
        {"return-image", &Step::copy_back},
        {"copy-local-images", &Step::copy_local},
        {"declare-volumes", &Step::declare},
        {"take-volumes", &Step::take},
        {"return-volumes", &Step::give_back},
        {"examine-project", &Step::examine_project},
        {"find-writers", &Step::list_writers},
        {"keep-stopped", &Step::keep_stopped},
        {"import-volume", &Step::import_volume}};
    const auto found = kSteps.find(text_at(input_, "Step"));
    if (found == kSteps.end()) return unimplemented("this node lacks a step: upgrade Shoal on it");
    SHOAL_TRY((this->*found->second)());
    return output_;
  }

 private:
  Status survey() {
    put(output_, "Shoal", SHOAL_TRY(survey_engine(shoal_)));
    const Result<Value> docker = survey_engine(docker_);
    if (!docker) {
      put(output_, "DockerError", docker.error().message);
      put(output_, "DockerFiles", volumes_on_disk("/etc/docker/daemon.json"));
      return flag_at(input_, "Partial") ? ok_status() : docker.error();
    }
    put(output_, "Docker", *docker);
    put(output_, "VolumeStates", SHOAL_TRY(volumes_.states()));
    put(output_, "ShoalSocket", command_.shoal_socket);
    return ok_status();
  }

  Status find_project() {
    output_ = SHOAL_TRY(survey_project(docker_, shoal_, input_));
    return ok_status();
  }

  Status examine() {
    if (flag_at(input_, "Lock")) SHOAL_TRY(volumes_.lock());
    output_ = SHOAL_TRY(examine_host(docker_, shoal_, volumes_, input_));
    return ok_status();
  }

  // A volume cannot be removed from Shoal while a stopped container has it.
  Status wait() {
    const bool in_shoal = flag_at(input_, "InShoal");
    return wait_for_containers(in_shoal ? shoal_ : docker_, texts_at(input_, "Services"), in_shoal,
                               std::chrono::seconds(number_at(input_, "Seconds")));
  }

  // Each node has its own configuration of a macvlan or ipvlan network.
  Status copy_network() {
    const std::string path = "/networks/" + url_text(text_at(input_, "Name"));
    const std::optional<Value> network = SHOAL_TRY(docker_.find(path));
    if (!network || !flag_at(*network, "ConfigOnly") || SHOAL_TRY(shoal_.find(path))) {
      return ok_status();
    }
    Value request;
    for (const char* key :
         {"Name", "ConfigOnly", "EnableIPv6", "Internal", "IPAM.Config", "Options", "Labels"}) {
      put(request, key, at(*network, key));
    }
    SHOAL_TRY(shoal_.post("/networks/create", request));
    return ok_status();
  }

  Status import_reader() {
    SHOAL_TRY(remove_reader());
    put(output_, "Image", SHOAL_TRY(import_reader_image(docker_)));
    return ok_status();
  }
  Status read_secret() {
    put(output_, "Data", SHOAL_TRY(read_mounted_secret(docker_, text_at(input_, "ID"))));
    return ok_status();
  }
  Status remove_reader() { return remove_reader_images(docker_); }

  Status pull() {
    return pull_image(flag_at(input_, "Back") ? docker_ : shoal_, text_at(input_, "Image"),
                      text_at(input_, "RegistryAuth"));
  }
  Status copy() {
    output_ = SHOAL_TRY(copy_image(docker_, shoal_, text_at(input_, "Image")));
    return ok_status();
  }
  Status copy_back() {
    put(output_, "Found", SHOAL_TRY(return_image(docker_, shoal_, text_at(input_, "Image"))));
    return ok_status();
  }
  Status copy_local() {
    output_ = SHOAL_TRY(copy_missing_images(docker_, shoal_));
    return ok_status();
  }

  Status declare() {
    for (const std::string& name : texts_at(input_, "Volumes")) {
      SHOAL_TRY(volumes_.declare(name, flag_at(input_, "Back")));
    }
    return ok_status();
  }
  Status take() { return move_volumes(&VolumeMover::take); }
  Status give_back() { return move_volumes(&VolumeMover::give_back); }
  Status move_volumes(decltype(&VolumeMover::take) move) {
    SHOAL_TRY(volumes_.lock());
    Value::Array notes;
    for (const std::string& name : texts_at(input_, "Volumes")) {
      std::string note = SHOAL_TRY((volumes_.*move)(name, entry_at(input_, "Chosen", name)));
      if (!note.empty()) notes.emplace_back(std::move(note));
    }
    put(output_, "Notes", std::move(notes));
    return ok_status();
  }

  // The next four steps serve `shoal deploy`.
  Status examine_project() {
    Value::Array names;
    FreeSpace reclaimed;
    for (const auto& source : members_at(input_, "Sources")) {
      names.emplace_back(source.first);
      const FileTree partial = SHOAL_TRY(volumes_.incomplete_import(source.first));
      reclaimed.bytes += partial.bytes;
      reclaimed.inodes += partial.inodes;
    }
    Value wanted = input_;
    put(wanted, "Volumes", std::move(names));
    output_ = SHOAL_TRY(examine_host(docker_, shoal_, volumes_, wanted));
    put(output_, "Free.Shoal.Bytes", number_at(output_, "Free.Shoal.Bytes") + reclaimed.bytes);
    put(output_, "Free.Shoal.Inodes", number_at(output_, "Free.Shoal.Inodes") + reclaimed.inodes);
    const std::string project = text_at(input_, "Project");
    put(output_, "StartedAtBoot", SHOAL_TRY(containers_started_at_boot(docker_, project)));
    return ok_status();
  }
  Status list_writers() {
    Value writers = SHOAL_TRY(find_writers(shoal_, input_));
    if (flag_at(input_, "Docker")) {
      const Value::Array more = SHOAL_TRY(find_writers(docker_, input_));
      for (const Value& writer : more) writers.push(writer);
    }
    put(output_, "Writers", std::move(writers));
    return ok_status();
  }
  Status keep_stopped() { return keep_stopped_at_boot(docker_, text_at(input_, "Project")); }
  Status import_volume() {
    SHOAL_TRY(volumes_.lock());
    return volumes_.import_volume(text_at(input_, "Name"), text_at(input_, "Source"),
                                  at(input_, "Labels"));
  }

  const MigrateCommand& command_;
  const Value& input_;
  Value output_ = Value::Object();
  Engine& docker_;
  Engine& shoal_;
  VolumeMover volumes_;
};

}  // namespace

Result<Value> perform_step(const MigrateCommand& command, Engine& docker, Engine& shoal,
                           const Value& input) {
  return Step(command, docker, shoal, input).run();
}

Result<std::string> run_step(const MigrateCommand& command) {
  const std::string input =
      SHOAL_TRY(command.input == "-" ? read_standard_input(kMaxInputBytes)
                                     : read_file(command.input, kMaxInputBytes));
  if (input.empty()) {
    std::this_thread::sleep_for(kReaderLife);
    return std::string();
  }
  const Value step = SHOAL_TRY(parse_document(input));
  const Result<Value> output = perform_step(command, *engine_at(command.dockerd_socket, "dockerd"),
                                            *engine_at(command.shoal_socket, "shoald"), step);
  std::string report =
      (output ? *output : Value::object({{"Error", output.error().message}})).json();
  if (report.size() <= kMaxReportBytes) return report;
  return Value::object({{"Error",
                         "its report is larger than 1 MB, because it has too many volumes, "
                         "containers or images"}})
      .json();
}

}  // namespace shoal::cli::migrate
