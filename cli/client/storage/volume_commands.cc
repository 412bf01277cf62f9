#include "cli/client/storage/volume_commands.h"

#include <map>
#include <vector>

#include "api/view/released_shapes.h"
#include "cli/client/filters.h"
#include "cli/client/registries/image_pull.h"
#include "cli/client/storage/cluster_copies.h"
#include "cli/render/render.h"
#include "model/spec/mount_rules.h"

namespace shoal::cli {
namespace {

const std::vector<Column> kVolumeColumns = {{"DRIVER", "{{.Driver}}"},
                                            {"VOLUME NAME", "{{.Name}}"}};

class Executor {
 public:
  Executor(Client& client, const Output& output, std::string& out)
      : client_(client), output_(output), out_(out) {}

  Status operator()(const VolumeCreateCommand& command) {
    containers::CreateVolumeRequest request;
    request.set_name(command.name);
    request.mutable_labels()->insert(command.labels.begin(), command.labels.end());
    request.mutable_options()->insert(command.options.begin(), command.options.end());
    request.set_driver(command.driver);
    const containers::Volume volume = SHOAL_TRY(client_.call(kCreateVolume, request)).volume();
    out_ += volume.name() + "\n";
    return ok_status();
  }

  Status operator()(const VolumeListCommand& command) {
    const std::string format = output_.quiet ? "{{.Name}}" : output_.format;
    if (command.all_nodes) return list_cluster_copies(client_, command.filters, format, out_);
    const auto response = SHOAL_TRY(filtered(command.filters, true));
    for (const std::string& warning : response.warnings()) print_platform_warning(warning);
    Value::Array rows;
    for (const containers::Volume& volume : response.volumes()) {
      rows.push_back(volume_document(volume));
    }
    out_ += SHOAL_TRY(render_list(format, kVolumeColumns, sorted_by("Name", rows)));
    return ok_status();
  }

  Status operator()(const VolumeInspectCommand& command) {
    Value::Array items;
    for (const std::string& name : command.volumes) {
      containers::ListVolumesRequest request;
      request.set_name(name);
      request.set_with_plugins(true);
      const auto response = SHOAL_TRY(client_.call(kListVolumes, request));
      for (const auto& volume : response.volumes()) items.push_back(volume_document(volume));
    }
    out_ += SHOAL_TRY(render_inspect(output_.format, items));
    return ok_status();
  }

  Status operator()(const VolumeRemoveCommand& command) {
    ErrorList errors;
    for (const std::string& name : command.volumes) {
      containers::RemoveVolumeRequest request;
      request.set_with_plugins(true);
      request.set_force(command.force);
      const Status removed = remove(name, request);
      const bool gone = !removed && command.force && removed.error().code == ErrorClass::kNotFound;
      if (removed || gone) {
        out_ += name + "\n";
      } else {
        errors.add(removed.error());
      }
    }
    return errors.empty() ? ok_status() : Status(errors.join());
  }

  Status operator()(const VolumePruneCommand& command) {
    std::vector<std::string> filters = command.filters;
    if (!command.all) filters.emplace_back("label=com.docker.volume.anonymous");
    if (command.force) return prune(client_, kPruneVolumes, filters, kDeleted, out_);
    const std::map<std::string, int64_t> listed = SHOAL_TRY(unused(filters));
    if (listed.empty()) return ok_status();
    std::string warning = "This will remove these unused volumes and their data:";
    for (const auto& volume : listed) warning += "\n  " + volume.first;
    if (!confirmed(warning.c_str())) return ok_status();
    // While the question was open, volumes may have been created, replaced or taken into use.
    const std::map<std::string, int64_t> current = SHOAL_TRY(unused(filters));
    ErrorList errors;
    std::string names;
    for (const auto& [name, created_at] : current) {
      if (!listed.contains(name) || listed.at(name) != created_at) continue;
      containers::RemoveVolumeRequest request;
      request.set_measure(true);  // The daemon recognizes a prune by this field.
      const Status removed = remove(name, request);
      if (removed) {
        names += name + "\n";
      } else if (removed.error().code != ErrorClass::kNotFound &&
                 removed.error().code != ErrorClass::kConflict) {
        errors.add(removed.error());
      }
    }
    if (!names.empty()) out_ += kDeleted + names;
    return errors.empty() ? ok_status() : Status(errors.join());
  }

 private:
  static constexpr char kDeleted[] = "Deleted Volumes:\n";

  // Maps the name of each matching volume that no container uses to its creation time.
  Result<std::map<std::string, int64_t>> unused(const std::vector<std::string>& filters) {
    const containers::ListVolumesResponse found = SHOAL_TRY(filtered(filters, false));
    std::map<std::string, int64_t> out;
    for (const containers::Volume& volume : found.volumes()) {
      // As in the daemon's prune, the name must contain the plain text of every name filter.
      const auto excludes = [&volume](const std::string& filter) {
        constexpr std::string_view kName = "name=";
        return filter.starts_with(kName) &&
               volume.name().find(filter.substr(kName.size())) == std::string::npos;
      };
      if (std::ranges::any_of(filters, excludes)) continue;
      if (volume.containers().empty()) out[volume.name()] = volume.created_at();
    }
    return out;
  }

  Status remove(const std::string& name, containers::RemoveVolumeRequest request) {
    request.set_name(name);
    SHOAL_TRY(client_.call(kRemoveVolume, request));
    return ok_status();
  }

  Result<containers::ListVolumesResponse> filtered(const std::vector<std::string>& filters,
                                                   bool with_plugins) {
    containers::ListVolumesRequest request;
    request.set_with_plugins(with_plugins);
    request.set_for_prune(!with_plugins);
    return list_filtered(client_, kListVolumes, kFindVolumes, request, filters);
  }

  Client& client_;
  const Output& output_;
  std::string& out_;
};

}  // namespace

Status execute_volume_command(Client& client, const Output& output, const VolumeCommand& command,
                              std::string& out) {
  return std::visit(Executor(client, output, out), command);
}

}  // namespace shoal::cli
