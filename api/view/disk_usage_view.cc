#include "api/view/disk_usage_view.h"

#include "api/view/container_documents.h"
#include "api/view/image_view.h"
#include "api/view/volume_view.h"

namespace shoal::cli {
namespace {

Value image_usage_list(const images::DiskUsage& usage, int api_version) {
  Value list = Value::array();
  for (const images::ImageSummary& image : usage.images()) {
    list.push(image_list_entry(image, api_version, {.shared_size = true, .containers = true}));
  }
  return list;
}

Value container_usage_list(const images::DiskUsage& usage, WallTime now) {
  Value list = Value::array();
  for (const auto& each : usage.containers()) {
    Value entry = container_summary(each.container(), now);
    add_container_size(each.size(), entry);
    list.push(std::move(entry));
  }
  return list;
}

Value volume_usage_list(const images::DiskUsage& usage) {
  Value list = Value::array();
  for (const auto& each : usage.volumes()) {
    Value entry = docker_volume_document(each.volume());
    entry.set("UsageData", Value::object({{"RefCount", each.volume().containers_size()},
                                          {"Size", each.bytes()}}));
    list.push(std::move(entry));
  }
  return list;
}

Value build_cache_list(const images::DiskUsage& usage) {
  Value list = Value::array();
  if (!usage.has_build_cache()) return list;
  const images::BuildCache& cache = usage.build_cache();
  const std::string used_at = to_rfc3339({cache.used_at()});
  list.push(Value::object({{"ID", kBuildCacheId},
                           {"Type", "regular"},
                           {"Description", "buildah's store"},
                           {"InUse", cache.in_use()},
                           {"Shared", false},
                           {"Size", cache.bytes()},
                           {"CreatedAt", used_at},
                           {"LastUsedAt", used_at},
                           {"UsageCount", 1}}));
  return list;
}

}  // namespace

Value disk_usage_document(const images::DiskUsageRequest& request, const images::DiskUsage& usage,
                          int api_version, WallTime now) {
  Value document = Value::object(
      {{"LayersSize", usage.layer_bytes()},
       {"Images", request.images() ? image_usage_list(usage, api_version) : Value()},
       {"Containers", request.containers() ? container_usage_list(usage, now) : Value()},
       {"Volumes", request.volumes() ? volume_usage_list(usage) : Value()},
       {"BuildCache", request.build_cache() ? build_cache_list(usage) : Value()}});
  if (api_version < 42) document.set("BuilderSize", usage.build_cache().bytes());
  return document;
}

}  // namespace shoal::cli
