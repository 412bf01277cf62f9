#include "api/view/container_view.h"

#include <algorithm>
#include <vector>

#include "base/types/format.h"
#include "base/types/strings.h"
#include "model/needed_images.h"

namespace shoal::cli {
namespace {

using containers::ContainerStatus;

// As Docker does, this drops a digest and shortens an image ID.
std::string abbreviated_image(const std::string& image) {
  constexpr size_t kShownDigits = 12;
  if (manager::is_image_id(image)) return image.substr(image.find(':') + 1, kShownDigits);
  return image.substr(0, image.find('@'));
}

constexpr size_t kShortId = 12;
constexpr size_t kShortCommand = 20;

// "0.0.0.0:8080->80/tcp", of "0.0.0.0:8080:80/tcp".
std::string port_text(const std::string& port) {
  const size_t colon = port.rfind(':');
  return colon == port.npos ? port : port.substr(0, colon) + "->" + port.substr(colon + 1);
}

}  // namespace

std::string status_text(const containers::Container& container, WallTime now) {
  const ContainerStatus& status = container.status();
  const auto since = [&](int64_t then) { return rough_duration(now - WallTime{then}); };
  const std::string code = "(" + std::to_string(status.exit_code()) + ") ";
  switch (status.state()) {
    case ContainerStatus::RUNNING: {
      if (status.paused()) return "Up " + since(status.started_at()) + " (Paused)";
      const std::string health =
          status.health() == "starting" ? "health: starting" : status.health();
      return "Up " + since(status.started_at()) + (health.empty() ? "" : " (" + health + ")");
    }
    case ContainerStatus::RESTARTING:
      return "Restarting " + code + since(status.finished_at()) + " ago";
    case ContainerStatus::EXITED:
      return "Exited " + code + since(status.finished_at()) + " ago";
    default:
      return "Created";
  }
}

std::string container_time(int64_t time) {
  return time == 0 ? "0001-01-01T00:00:00Z" : to_rfc3339({time});
}

bool is_task(const containers::Container& container) {
  return container.spec().labels().contains("com.docker.swarm.task.id");
}

const char* state_text(const containers::Container& container) {
  switch (container.status().state()) {
    case ContainerStatus::RUNNING:
      return container.status().paused() ? "paused" : "running";
    case ContainerStatus::RESTARTING:
      return "restarting";
    case ContainerStatus::EXITED:
      return "exited";
    default:
      return "created";
  }
}

std::string rough_duration(Duration duration) {
  const int64_t seconds = std::max<int64_t>(0, duration / std::chrono::seconds(1));
  if (seconds < 1) return "Less than a second";
  if (seconds == 1) return "1 second";
  if (seconds < 60) return std::to_string(seconds) + " seconds";
  const int64_t minutes = seconds / 60;
  if (minutes == 1) return "About a minute";
  if (minutes < 60) return std::to_string(minutes) + " minutes";
  const int64_t hours = (minutes + 30) / 60;
  if (hours == 1) return "About an hour";
  if (hours < 48) return std::to_string(hours) + " hours";
  if (hours < 24 * 14) return std::to_string(hours / 24) + " days";
  if (hours < 24 * 60) return std::to_string(hours / 24 / 7) + " weeks";
  if (hours < 24 * 365 * 2) return std::to_string(hours / 24 / 30) + " months";
  return std::to_string(hours / 24 / 365) + " years";
}

Value container_row(const containers::Container& container, WallTime now, bool full) {
  const containers::ContainerSpec& spec = container.spec();
  std::string command;
  for (const std::string& word : container.status().command()) {
    command.append(command.empty() ? "" : " ").append(word);
  }
  if (!full && command.size() > kShortCommand) {
    command = command.substr(0, kShortCommand - 3) + "...";
  }
  std::vector<std::string> ports;
  for (const common::Endpoint& endpoint : container.status().endpoints()) {
    for (const std::string& port : endpoint.ports()) ports.push_back(port_text(port));
  }
  std::vector<std::string> networks;
  for (const auto& network : spec.networks()) networks.push_back(network.network());
  if (!spec.network_mode().empty()) networks.push_back(spec.network_mode());
  std::vector<std::string> labels;
  for (const auto& [key, value] : spec.labels()) labels.push_back(key + "=" + value);
  std::sort(labels.begin(), labels.end());
  return Value::object(
      {{"ID", full ? container.id() : container.id().substr(0, kShortId)},
       {"Image", full ? spec.image() : abbreviated_image(spec.image())},
       {"Command", "\"" + command + "\""},
       {"CreatedAt", to_rfc3339({container.created_at()})},
       {"RunningFor", rough_duration(now - WallTime{container.created_at()}) + " ago"},
       {"Status", status_text(container, now)},
       {"State", state_text(container)},
       {"Ports", join(ports, ", ")},
       {"Names", spec.name()},
       {"Labels", join(labels, ",")},
       {"Networks", join(networks, ",")}});
}

}  // namespace shoal::cli
