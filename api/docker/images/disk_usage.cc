#include "api/docker/images/disk_usage.h"

#include <algorithm>

#include "api/view/container_documents.h"
#include "api/view/image_view.h"
#include "api/view/volume_view.h"

namespace shoal::api::docker {
namespace {

Value image_usage_list(const images::DiskUsage& usage, int api_version) {
  Value list = Value::array();
  for (const images::ImageSummary& image : usage.images()) {
    list.push(cli::image_list_entry(image, api_version, {.shared_size = true, .containers = true}));
  }
  return list;
}

Value container_usage_list(const images::DiskUsage& usage) {
  const Duration now = std::chrono::system_clock::now().time_since_epoch();
  Value list = Value::array();
  for (const auto& each : usage.containers()) {
    Value entry = cli::container_summary(each.container(), WallTime{now.count()});
    cli::add_container_size(each.size(), entry);
    list.push(std::move(entry));
  }
  return list;
}

Value volume_usage_list(const images::DiskUsage& usage) {
  Value list = Value::array();
  for (const auto& each : usage.volumes()) {
    Value entry = cli::docker_volume_document(each.volume());
    entry.set("UsageData", Value::object({{"RefCount", each.volume().containers_size()},
                                          {"Size", each.bytes()}}));
    list.push(std::move(entry));
  }
  return list;
}

}  // namespace

Status handle_disk_usage(Exchange& exchange) {
  const std::vector<std::string> types = exchange.query_all("type");
  for (const std::string& type : types) {
    if (type == "container" || type == "image" || type == "volume" || type == "build-cache")
      continue;
    return invalid_argument("unknown object type: " + type +
                            ": expected container, image, volume or build-cache");
  }
  const auto wanted = [&types](const std::string& type) {
    return types.empty() || std::ranges::count(types, type) != 0;
  };
  images::DiskUsageRequest request;
  request.set_images(wanted("image"));
  request.set_containers(wanted("container"));
  request.set_volumes(wanted("volume"));
  const auto usage = SHOAL_TRY(exchange.call(rpc::kMeasureDiskUsage, request, rpc::kNoDeadline));
  const int version = exchange.api_version();
  Value document =
      Value::object({{"LayersSize", usage.layer_bytes()},
                     {"Images", request.images() ? image_usage_list(usage, version) : Value()},
                     {"Containers", request.containers() ? container_usage_list(usage) : Value()},
                     {"Volumes", request.volumes() ? volume_usage_list(usage) : Value()},
                     {"BuildCache", wanted("build-cache") ? Value::array() : Value()}});
  if (version < 42) document.set("BuilderSize", 0);
  return exchange.respond(200, document);
}

}  // namespace shoal::api::docker
