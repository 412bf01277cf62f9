#include "api/view/service_view.h"

#include <algorithm>
#include <map>
#include <tuple>

#include "api/view/container_view.h"
#include "base/codec/unicode.h"
#include "base/types/strings.h"
#include "model/container/image_name.h"
#include "model/needed_images.h"
#include "model/registry.h"
#include "model/settings/message_labels.h"
#include "model/settings/service_ports.h"
#include "model/settings/service_spec.h"

namespace shoal::cli {
namespace {

using services::ServiceSpec;

constexpr size_t kShortId = 12;
constexpr std::pair<uint32_t, const char*> kStates[] = {
    {0, "new"},      {64, "pending"},   {192, "assigned"}, {256, "accepted"}, {320, "preparing"},
    {384, "ready"},  {448, "starting"}, {512, "running"},  {576, "complete"}, {640, "shutdown"},
    {704, "failed"}, {768, "rejected"}, {800, "remove"},   {832, "orphaned"}};

std::string id_text(const std::string& id, bool full) { return full ? id : id.substr(0, kShortId); }

// Abbreviates an image ID as `shoal images` does.
std::string image_text(const std::string& image, bool full) {
  if (full || !manager::is_image_id(image)) return image;
  return id_text(image.substr(image.find(':') + 1), false);
}

// A stack's service that is pinned to an image ID has the image's name in a label.
std::string service_image_text(const ServiceSpec& spec, bool full) {
  const std::string& image = spec.task().image();
  const auto name = spec.labels().find("com.docker.stack.image");
  const bool named = name != spec.labels().end() && name->second != image;
  if (!named || !manager::is_image_id(image)) return image_text(image, full);
  return name->second + " (" + image_text(image, full) + ")";
}

std::string capitalised(std::string text) {
  if (!text.empty()) text[0] = to_uppercase(text[0]);
  return text;
}
std::string lowered(std::string text) {
  if (!text.empty()) text[0] = to_lowercase(text[0]);
  return text;
}

const char* mode_text(services::Mode mode) {
  constexpr const char* kModes[] = {"replicated", "global", "replicated job", "global job"};
  return kModes[std::min<size_t>(mode, std::size(kModes) - 1)];
}

std::string replicas_text(const control::ServiceState& state) {
  const ServiceSpec& spec = state.service().spec();
  const auto share = [](uint32_t part, uint32_t all) {
    return std::to_string(part) + "/" + std::to_string(all);
  };
  if (state.service().stopped()) return share(state.running(), 0) + " (stopped)";
  if (spec.mode() == services::REPLICATED_JOB || spec.mode() == services::GLOBAL_JOB) {
    uint32_t at_once = state.wanted() - std::min(state.wanted(), state.completed());
    if (spec.most_concurrent() != 0) at_once = std::min(at_once, spec.most_concurrent());
    const std::string next = next_run_text(state.service());
    if (!next.empty() && state.wanted() == 0) return "0/0 (next run " + next + ")";
    return share(state.running(), at_once) + " (" + share(state.completed(), state.wanted()) +
           " completed" + (next.empty() ? "" : ", next run " + next) + ")";
  }
  const uint32_t most = spec.task().placement().most_per_node();
  return share(state.running(), state.wanted()) +
         (most == 0 ? "" : " (max " + std::to_string(most) + " per node)");
}

Value task_row(const control::ListedTask& listed, const std::string& name, WallTime now,
               bool full) {
  const services::TaskStatus& status = listed.task().status();
  const std::string since = lowered(rough_duration(now - WallTime{status.at()}));
  return Value::object(
      {{"ID", id_text(listed.task().id(), full)},
       {"Name", name},
       {"Image", image_text(listed.image(), full)},
       {"ImageDigest", listed.image_digest()},
       {"Node", listed.node()},
       {"DesiredState", capitalised(desired_name(listed.task()))},
       {"CurrentState", capitalised(state_name(status.state())) + " " + since + " ago"},
       {"Error", status.message()},
       {"Ports", ports_text(listed.ports())}});
}

}  // namespace

std::string next_run_text(const services::Service& service) {
  const auto label = service.spec().labels().find(manager::kScheduleLabel);
  if (!service.has_schedule() || label == service.spec().labels().end()) return "";
  if (service.schedule().requested()) return "now";
  const Result<manager::Cron> cron = manager::Cron::parse(label->second);
  return cron ? manager::minute_text(cron->next_after({service.schedule().through()})) : "";
}

std::string state_name(uint32_t state) {
  for (const auto& [number, name] : kStates) {
    if (number == state) return name;
  }
  return std::to_string(state);
}

std::string desired_name(const services::Task& task) {
  constexpr uint32_t kRunning = 512;
  constexpr uint32_t kComplete = 576;
  constexpr uint32_t kShutdown = 640;
  const uint32_t state = task.status().state();
  if (state <= kRunning || task.desired() > kRunning) return state_name(task.desired());
  return state_name(state == kComplete ? kComplete : kShutdown);
}

std::string task_name(const control::ListedTask& task) {
  const uint32_t slot = task.task().slot();
  return task.service() + "." + (slot != 0 ? std::to_string(slot) : task.task().node_id());
}

containers::ContainerSpec readable_container(const services::TaskSpec& task) {
  auto spec = settings::container_of(task);
  return spec ? std::move(*spec) : containers::ContainerSpec();
}

bool is_same_image(const std::string& a, const std::string& b) {
  const Result<std::string> first = whole_image_name(a);
  const Result<std::string> second = whole_image_name(b);
  return first && second ? *first == *second : a == b;
}

std::string ports_text(const google::protobuf::RepeatedPtrField<services::Port>& ports) {
  std::vector<services::Port> sorted(ports.begin(), ports.end());
  std::sort(sorted.begin(), sorted.end(), [](const auto& a, const auto& b) {
    return std::tuple(a.protocol(), a.published(), a.target()) <
           std::tuple(b.protocol(), b.published(), b.target());
  });
  std::string out;
  for (size_t first = 0, next = 0; first < sorted.size(); first = next) {
    const services::Port& port = sorted[first];
    // A range of published ports has either a range of targets or a single target.
    const bool one_target =
        first + 1 < sorted.size() && sorted[first + 1].target() == port.target();
    const auto goes_on = [&](const services::Port& other, uint32_t by) {
      return other.protocol() == port.protocol() && other.address() == port.address() &&
             other.published() == port.published() + by &&
             other.target() == port.target() + (one_target ? 0 : by);
    };
    for (next = first + 1; next < sorted.size(); ++next) {
      if (!goes_on(sorted[next], static_cast<uint32_t>(next - first))) break;
    }
    const auto range = [&](uint32_t begin) {
      const std::string text = std::to_string(begin);
      return next - first == 1 ? text : text + "-" + std::to_string(begin + next - first - 1);
    };
    out += (out.empty() ? "" : ", ") + (port.address().empty() ? "*" : port.address()) + ":" +
           range(port.published()) + "->" +
           (one_target ? std::to_string(port.target()) : range(port.target())) + "/" +
           settings::protocol_text(port.protocol());
  }
  return out;
}

namespace {

// Returns the service's ports with the addresses that its labels bind them to.
google::protobuf::RepeatedPtrField<services::Port> bound_ports(const services::Service& service) {
  const auto bound = settings::service_labels_of(service.spec()).bind_addresses;
  auto out = service.ports();
  for (services::Port& port : out) {
    const auto address = bound.find(static_cast<uint16_t>(port.published()));
    if (address != bound.end()) port.set_address(address->second.str());
  }
  return out;
}

}  // namespace

Value service_row(const control::ServiceState& state, bool full) {
  const services::Service& service = state.service();
  google::protobuf::RepeatedPtrField<services::Port> everywhere;
  for (const services::Port& port : bound_ports(service)) {
    if (port.mode() == services::INGRESS) *everywhere.Add() = port;
  }
  return Value::object({{"ID", id_text(service.id(), full)},
                        {"Name", service.spec().name()},
                        {"Mode", mode_text(service.spec().mode())},
                        {"Replicas", replicas_text(state)},
                        {"Image", service_image_text(service.spec(), full)},
                        {"Ports", ports_text(everywhere)}});
}

Value::Array task_rows(std::vector<control::ListedTask> tasks, WallTime now, bool full) {
  const auto place = [](const control::ListedTask& item) {
    return std::tuple(item.service(), item.task().slot(),
                      item.task().slot() == 0 ? item.task().node_id() : std::string());
  };
  std::sort(tasks.begin(), tasks.end(), [&](const auto& a, const auto& b) {
    if (place(a) != place(b)) return place(a) < place(b);
    return std::pair(a.task().created_at(), a.task().version()) >
           std::pair(b.task().created_at(), b.task().version());
  });
  Value::Array rows;
  for (size_t i = 0; i < tasks.size(); ++i) {
    const bool former = i > 0 && place(tasks[i]) == place(tasks[i - 1]);
    rows.push_back(task_row(tasks[i], (former ? " \\_ " : "") + task_name(tasks[i]), now, full));
  }
  return rows;
}

const char* update_state_text(services::UpdateStatus::State state) {
  constexpr const char* kNames[] = {"",
                                    "updating",
                                    "paused",
                                    "completed",
                                    "rollback_started",
                                    "rollback_paused",
                                    "rollback_completed"};
  return kNames[std::min<size_t>(state, std::size(kNames) - 1)];
}

std::string service_text(const control::InspectServiceResponse& response) {
  const services::Service& service = response.service().service();
  const ServiceSpec& spec = service.spec();
  const services::TaskSpec& task = spec.task();
  std::string out;
  const auto line = [&out](const std::string& name, const std::string& value) {
    if (!value.empty())
      out += name + std::string(name.size() < 16 ? 16 - name.size() : 1, ' ') + escape_line(value) +
             "\n";
  };
  const auto joined = [](const auto& list) {
    std::string text;
    for (const std::string& item : list) text += (text.empty() ? "" : ", ") + item;
    return text;
  };
  line("ID:", service.id());
  line("Name:", spec.name());
  const std::map<std::string, std::string> labels(spec.labels().begin(), spec.labels().end());
  for (const auto& [key, value] : labels) line("Label:", key + "=" + value);
  line("Service Mode:", capitalised(mode_text(spec.mode())));
  line("Replicas:", replicas_text(response.service()));
  if (service.update().state() != services::UpdateStatus::NONE) {
    line("Update Status:", std::string(update_state_text(service.update().state())) + ": " +
                               service.update().message());
  }
  line("Constraints:", joined(task.placement().constraints()));
  line("Spread over:", joined(task.placement().spread()));
  line("Platforms:", joined(task.placement().platforms()));
  line("Image:", manager::pinned_image(task.image(), task.image_digest()));
  line("Image ID:", task.image_id());
  const auto container = readable_container(task);
  line("Args:", joined(container.command()));
  line("Env:", joined(container.env()));
  if (container.privileged()) line("Privileged:", "true");
  for (const containers::Device& device : container.devices()) line("Device:", device.host_path());
  line("PID Namespace:", container.pid_mode());
  line("IPC Namespace:", container.ipc_mode());
  for (const services::FileUse& use : task.files()) {
    line(use.kind() == services::CONFIG ? "Config:" : "Secret:",
         use.name() + " at " + use.target() +
             (use.data_version() > 1 ? " (version " + std::to_string(use.data_version()) + ")"
                                     : ""));
  }
  line("Endpoint Mode:", spec.endpoint_mode() == services::DNSRR ? "dnsrr" : "vip");
  if (spec.client_affinity()) line("Affinity:", "client IP");
  for (const common::Endpoint& vip : response.vips()) line("Virtual IP:", joined(vip.addresses()));
  line("Ports:", ports_text(bound_ports(service)));
  return out;
}

}  // namespace shoal::cli
