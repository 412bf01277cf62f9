#include "cli/client/storage/disk_usage.h"

#include <algorithm>
#include <map>

#include "api/view/container_view.h"
#include "api/view/image_view.h"
#include "cli/render/render.h"

namespace shoal::cli {
namespace {

struct UsageTotals {
  int count = 0;
  int active = 0;
  uint64_t bytes = 0;
  uint64_t active_bytes = 0;

  void add(uint64_t size, bool is_active) {
    ++count;
    bytes += size;
    if (!is_active) return;
    ++active;
    active_bytes += size;
  }

  Value row(const char* type) const {
    const uint64_t unused = bytes - std::min(bytes, active_bytes);
    const std::string share = bytes == 0 ? "" : " (" + std::to_string(unused * 100 / bytes) + "%)";
    return Value::object({{"Active", std::to_string(active)},
                          {"Reclaimable", rough_size(unused) + share},
                          {"Size", rough_size(bytes)},
                          {"TotalCount", std::to_string(count)},
                          {"Type", type}});
  }
};

// A layer is in use if any image that has it is in use.
UsageTotals image_totals(const images::DiskUsage& usage) {
  UsageTotals totals{.bytes = usage.layer_bytes()};
  std::map<std::string, uint64_t> used;
  for (const images::ImageSummary& image : usage.images()) {
    totals.add(0, image.containers() > 0);
    if (image.containers() == 0) continue;
    for (const auto& layer : image.layers()) used[layer.digest()] = layer.bytes();
  }
  for (const auto& [digest, bytes] : used) totals.active_bytes += bytes;
  return totals;
}

Value image_usage_row(const images::ImageSummary& image, WallTime now) {
  const auto& names = image.tags().empty() ? image.digests() : image.tags();
  containers::Image named;
  named.set_id(image.id());
  named.set_name(names.empty() ? image.id() : names[0]);
  named.set_bytes(image.bytes());
  named.set_created_at(image.created_at() == 0 ? image.tagged_at() : image.created_at());
  Value row = image_row(named, now, false);
  row.set("SharedSize", rough_size(image.shared_bytes()));
  row.set("UniqueSize", rough_size(image.bytes() - image.shared_bytes()));
  row.set("Containers", image.containers());
  return row;
}

Value container_usage_row(const images::DiskUsage::OfContainer& each, WallTime now) {
  const auto& mounts = each.container().spec().mounts();
  const int64_t volumes =
      std::ranges::count_if(mounts, [](const auto& mount) { return mount.type() == "volume"; });
  Value row = container_row(each.container(), now, false);
  row.set("VolumeCount", volumes);
  row.set("WrittenSize", rough_size(each.size().written_bytes()));
  return row;
}

}  // namespace

Result<std::string> disk_usage_summary(const images::DiskUsage& usage, const std::string& format) {
  UsageTotals containers;
  for (const auto& each : usage.containers()) {
    const auto state = each.container().status().state();
    containers.add(each.size().written_bytes(), state != containers::ContainerStatus::CREATED &&
                                                    state != containers::ContainerStatus::EXITED);
  }
  UsageTotals volumes;
  for (const auto& each : usage.volumes()) {
    volumes.add(static_cast<uint64_t>(std::max<int64_t>(each.bytes(), 0)),
                !each.volume().containers().empty());
  }
  Value::Array rows = {image_totals(usage).row("Images"), containers.row("Containers"),
                       volumes.row("Local Volumes")};
  if (usage.has_build_cache()) {
    UsageTotals cache;
    cache.add(usage.build_cache().bytes(), usage.build_cache().in_use());
    rows.push_back(cache.row("Build Cache"));
  }
  return render_list(format,
                     {{"TYPE", "{{.Type}}"},
                      {"TOTAL", "{{.TotalCount}}"},
                      {"ACTIVE", "{{.Active}}"},
                      {"SIZE", "{{.Size}}"},
                      {"RECLAIMABLE", "{{.Reclaimable}}"}},
                     rows);
}

Result<std::string> disk_usage_details(const images::DiskUsage& usage, WallTime now) {
  const std::vector<Column> image_columns = {{"REPOSITORY", "{{.Repository}}"},
                                             {"TAG", "{{.Tag}}"},
                                             {"IMAGE ID", "{{.ID}}"},
                                             {"CREATED", "{{.CreatedSince}}"},
                                             {"SIZE", "{{.Size}}"},
                                             {"SHARED SIZE", "{{.SharedSize}}"},
                                             {"UNIQUE SIZE", "{{.UniqueSize}}"},
                                             {"CONTAINERS", "{{.Containers}}"}};
  const std::vector<Column> container_columns = {
      {"CONTAINER ID", "{{.ID}}"},  {"IMAGE", "{{.Image}}"},
      {"COMMAND", "{{.Command}}"},  {"LOCAL VOLUMES", "{{.VolumeCount}}"},
      {"SIZE", "{{.WrittenSize}}"}, {"CREATED", "{{.RunningFor}}"},
      {"STATUS", "{{.Status}}"},    {"NAMES", "{{.Names}}"}};
  const std::vector<Column> volume_columns = {
      {"VOLUME NAME", "{{.Name}}"}, {"LINKS", "{{.Links}}"}, {"SIZE", "{{.Size}}"}};
  Value::Array images;
  for (const auto& each : usage.images()) images.push_back(image_usage_row(each, now));
  Value::Array containers;
  for (const auto& each : usage.containers()) containers.push_back(container_usage_row(each, now));
  Value::Array volumes;
  for (const auto& each : usage.volumes()) {
    volumes.push_back(Value::object(
        {{"Name", each.volume().name()},
         {"Links", each.volume().containers_size()},
         {"Size", each.bytes() < 0 ? "N/A" : rough_size(static_cast<uint64_t>(each.bytes()))}}));
  }
  std::string text = "Images space usage:\n\n";
  text += SHOAL_TRY(render_table(image_columns, images));
  text += "\nContainers space usage:\n\n";
  text += SHOAL_TRY(render_table(container_columns, containers));
  text += "\nLocal Volumes space usage:\n\n";
  text += SHOAL_TRY(render_table(volume_columns, volumes));
  return text;
}

}  // namespace shoal::cli
