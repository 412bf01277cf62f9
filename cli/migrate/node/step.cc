#include "cli/migrate/node/step.h"

#include <fcntl.h>
#include <sys/file.h>

#include <map>
#include <thread>

#include "base/runtime/files.h"
#include "base/runtime/unique_fd.h"
#include "cli/migrate/node/images.h"
#include "cli/migrate/node/secret_reader.h"
#include "cli/migrate/node/survey.h"
#include "cli/migrate/node/volume_mover.h"

namespace shoal::cli::migrate {
namespace {

// The task of secret_reader.h ends by itself if the command that started it was killed.
constexpr std::chrono::minutes kReaderLife(10);

class Step {
 public:
  Step(const MigrateCommand& command, Value input)
      : command_(command),
        input_(std::move(input)),
        docker_(engine_at(command.dockerd_socket, "dockerd")),
        shoal_(engine_at(command.shoal_socket, "shoald")),
        volumes_(*docker_, *shoal_, command.directory) {}

  Result<Value> run() {
    static const std::map<std::string, Status (Step::*)()> kSteps = {
        {"survey", &Step::survey},
        {"wait", &Step::wait},
        {"copy-network", &Step::copy_network},
        {"import-reader", &Step::import_reader},
        {"read-secret", &Step::read_secret},
        {"remove-reader", &Step::remove_reader},
        {"pull-image", &Step::pull},
        {"copy-image", &Step::copy},
        {"copy-local-images", &Step::copy_local},
        {"measure-volumes", &Step::measure},
        {"declare-volumes", &Step::declare},
        {"take-volumes", &Step::take},
        {"return-volumes", &Step::give_back}};
    const auto found = kSteps.find(text_at(input_, "Step"));
    if (found == kSteps.end()) return unimplemented("this node lacks a step: upgrade Shoal on it");
    SHOAL_TRY((this->*found->second)());
    return output_;
  }

 private:
  Status survey() {
    put(output_, "Docker", SHOAL_TRY(survey_engine(*docker_)));
    put(output_, "Shoal", SHOAL_TRY(survey_engine(*shoal_)));
    put(output_, "VolumeStates", SHOAL_TRY(volumes_.states()));
    put(output_, "ShoalSocket", command_.shoal_socket);
    return ok_status();
  }

  // A volume cannot be removed from Shoal while a stopped container has it.
  Status wait() {
    const bool in_shoal = flag_at(input_, "InShoal");
    return wait_for_containers(in_shoal ? *shoal_ : *docker_, texts_at(input_, "Services"),
                               in_shoal, std::chrono::seconds(number_at(input_, "Seconds")));
  }

  // Each node has its own configuration of a macvlan or ipvlan network.
  Status copy_network() {
    const std::string path = "/networks/" + url_text(text_at(input_, "Name"));
    const std::optional<Value> network = SHOAL_TRY(docker_->find(path));
    if (!network || !flag_at(*network, "ConfigOnly") || SHOAL_TRY(shoal_->find(path))) {
      return ok_status();
    }
    Value request;
    for (const char* key :
         {"Name", "ConfigOnly", "EnableIPv6", "Internal", "IPAM.Config", "Options", "Labels"}) {
      put(request, key, at(*network, key));
    }
    SHOAL_TRY(shoal_->post("/networks/create", request));
    return ok_status();
  }

  Status import_reader() {
    SHOAL_TRY(remove_reader());
    put(output_, "Image", SHOAL_TRY(import_reader_image(*docker_)));
    return ok_status();
  }
  Status read_secret() {
    put(output_, "Data", SHOAL_TRY(read_mounted_secret(*docker_, text_at(input_, "ID"))));
    return ok_status();
  }
  Status remove_reader() { return remove_reader_images(*docker_); }

  Status pull() {
    return pull_image(*shoal_, text_at(input_, "Image"), text_at(input_, "RegistryAuth"));
  }
  Status copy() {
    put(output_, "Found", SHOAL_TRY(copy_image(*docker_, *shoal_, text_at(input_, "Image"))));
    return ok_status();
  }
  Status copy_local() {
    output_ = SHOAL_TRY(copy_local_images(*docker_, *shoal_));
    return ok_status();
  }

  Status measure() {
    SHOAL_TRY(lock_volumes());
    output_ = SHOAL_TRY(volumes_.measure(texts_at(input_, "Volumes"), flag_at(input_, "Back")));
    return ok_status();
  }
  Status declare() {
    for (const std::string& name : texts_at(input_, "Volumes")) SHOAL_TRY(volumes_.declare(name));
    return ok_status();
  }
  Status take() {
    SHOAL_TRY(lock_volumes());
    for (const std::string& name : texts_at(input_, "Volumes")) SHOAL_TRY(volumes_.take(name));
    return ok_status();
  }
  Status give_back() {
    SHOAL_TRY(lock_volumes());
    Value::Array notes;
    for (const std::string& name : texts_at(input_, "Volumes")) {
      std::string note = SHOAL_TRY(volumes_.give_back(name));
      if (!note.empty()) notes.emplace_back(std::move(note));
    }
    put(output_, "Notes", std::move(notes));
    return ok_status();
  }

  // A step goes on when the manager's command is killed, and `cp` goes on when the step is killed.
  // `cp` inherits the lock, so the next step waits for both.
  Status lock_volumes() {
    SHOAL_TRY(make_directories(command_.directory));
    SHOAL_TRY(sync_directory_of(command_.directory));
    lock_ = UniqueFd(open(command_.directory.c_str(), O_RDONLY | O_DIRECTORY));
    if (flock(lock_.get(), LOCK_EX) == 0) return ok_status();
    return internal_error("cannot lock " + command_.directory);
  }

  const MigrateCommand& command_;
  const Value input_;
  Value output_ = Value::Object();
  const std::unique_ptr<Engine> docker_;
  const std::unique_ptr<Engine> shoal_;
  VolumeMover volumes_;
  UniqueFd lock_;
};

}  // namespace

Result<std::string> run_step(const MigrateCommand& command) {
  const std::string input = SHOAL_TRY(read_file(command.input));
  if (input.empty()) {
    std::this_thread::sleep_for(kReaderLife);
    return std::string();
  }
  const Result<Value> output = Step(command, SHOAL_TRY(parse_document(input))).run();
  return (output ? *output : Value::object({{"Error", output.error().message}})).json();
}

}  // namespace shoal::cli::migrate
