#include "cli/migrate/node/secret_reader.h"

#include <fcntl.h>

#include <thread>

#include "base/codec/text.h"
#include "base/runtime/files.h"
#include "base/runtime/unique_fd.h"
#include "base/tar/pack.h"
#include "cli/migrate/node/survey.h"
#include "cli/migrate/plan/service.h"

namespace shoal::cli::migrate {
namespace {

constexpr std::chrono::seconds kReaderWait(120);

Result<uint64_t> reader_process(Engine& docker) {
  const auto deadline = std::chrono::steady_clock::now() + kReaderWait;
  while (std::chrono::steady_clock::now() < deadline) {
    const Value::Array containers = SHOAL_TRY(containers_of_service(docker, kReaderService));
    if (const Value* running = find_item(containers, "State", "running")) {
      const Value found = SHOAL_TRY(docker.get("/containers/" + text_at(*running, "Id") + "/json"));
      if (const uint64_t pid = number_at(found, "State.Pid"); pid != 0) return pid;
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  return deadline_exceeded("the task that mounts the secrets has not started");
}

}  // namespace

Value reader_spec(const std::string& image, const std::string& node,
                  const std::vector<const Value*>& secrets) {
  Value::Array uses;
  for (const Value* secret : secrets) {
    const Value file = Value::object(
        {{"Name", text_at(*secret, "ID")}, {"UID", "0"}, {"GID", "0"}, {"Mode", 0400}});
    uses.push_back(Value::object({{"SecretID", text_at(*secret, "ID")},
                                  {"SecretName", text_at(*secret, "Spec.Name")},
                                  {"File", file}}));
  }
  Value spec = Value::object({{"Name", kReaderService}});
  put_entry(spec, "Labels", kTemporaryLabel, "true");
  put(spec, kReplicasPath, 1);
  // Swarm asks no registry for an image that is named by its ID.
  put(spec, kImagePath, image);
  // A step without input only waits.
  put(spec, "TaskTemplate.ContainerSpec.Command",
      Value::array({"/shoal", "migrate", "step", "none", "none", "none", "/dev/null"}));
  put(spec, "TaskTemplate.ContainerSpec.StopSignal", "SIGKILL");
  put(spec, "TaskTemplate.ContainerSpec.Secrets", std::move(uses));
  put(spec, "TaskTemplate.LogDriver.Name", "none");
  put(spec, "TaskTemplate.RestartPolicy.Condition", "none");
  add_constraint(spec, "node.id==" + node);
  return spec;
}

Result<std::string> import_reader_image(Engine& docker) {
  const UniqueFd program(open("/proc/self/exe", O_PATH | O_CLOEXEC));
  const std::string label = url_text("LABEL " + std::string(kTemporaryLabel) + "=true");
  const Value last = SHOAL_TRY(docker.follow({.method = "POST",
                                              .path = "/images/create?fromSrc=-&changes=" + label,
                                              .upload = [&](const Engine::Sink& sink) {
                                                return tar::pack(program.get(), "shoal", sink);
                                              }}));
  std::string id = text_at(last, "status");
  if (id.starts_with("sha256:")) return id;
  return internal_error("dockerd has not named the image that it imported");
}

Result<std::string> read_mounted_secret(Engine& docker, const std::string& id) {
  if (id.find('/') != std::string::npos) return invalid_argument("invalid ID of a secret");
  const uint64_t pid = SHOAL_TRY(reader_process(docker));
  const std::string data =
      SHOAL_TRY(read_file("/proc/" + std::to_string(pid) + "/root/run/secrets/" + id));
  return to_base64(as_bytes(data));
}

Status remove_reader_images(Engine& docker) {
  SHOAL_TRY(wait_for_containers(docker, {kReaderService}, true, kReaderWait));
  const Value images =
      SHOAL_TRY(docker.get("/images/json?" + filter_query("label", kTemporaryLabel)));
  for (const Value& image : items_at(images, "")) {
    if (entry_at(image, "Labels", kTemporaryLabel).empty()) continue;
    SHOAL_TRY(docker.remove("/images/" + text_at(image, "Id")));
  }
  return ok_status();
}

}  // namespace shoal::cli::migrate
