#include "cli/client/volume_commands.h"

#include <map>
#include <vector>

#include "base/types/time.h"
#include "cli/client/filters.h"
#include "cli/render/render.h"

namespace shoal::cli {
namespace {

const std::vector<Column> kVolumeColumns = {{"DRIVER", "{{.Driver}}"},
                                            {"VOLUME NAME", "{{.Name}}"}};

Value volume_value(const containers::Volume& volume) {
  const std::map<std::string, std::string> sorted(volume.labels().begin(), volume.labels().end());
  Value labels = Value::object({});
  for (const auto& [key, value] : sorted) labels.set(key, value);
  return Value::object({{"CreatedAt", to_rfc3339({volume.created_at()})},
                        {"Driver", "local"},
                        {"Labels", std::move(labels)},
                        {"Mountpoint", volume.path()},
                        {"Name", volume.name()},
                        {"Scope", "local"}});
}

class Executor {
 public:
  Executor(Client& client, const Output& output, std::string& out)
      : client_(client), output_(output), out_(out) {}

  Status operator()(const VolumeCreateCommand& command) {
    containers::CreateVolumeRequest request;
    request.set_name(command.name);
    request.mutable_labels()->insert(command.labels.begin(), command.labels.end());
    out_ += SHOAL_TRY(client_.call(kCreateVolume, request)).volume().name() + "\n";
    return ok_status();
  }

  Status operator()(const VolumeListCommand& command) {
    const auto response = SHOAL_TRY(filtered(command.filters));
    Value::Array rows;
    for (const containers::Volume& volume : response.volumes()) {
      rows.push_back(volume_value(volume));
    }
    const std::string format = output_.quiet ? "{{.Name}}" : output_.format;
    out_ += SHOAL_TRY(render_list(format, kVolumeColumns, rows));
    return ok_status();
  }

  Status operator()(const VolumeInspectCommand& command) {
    Value::Array items;
    for (const std::string& name : command.volumes) {
      containers::ListVolumesRequest request;
      request.set_name(name);
      const auto response = SHOAL_TRY(client_.call(kListVolumes, request));
      for (const auto& volume : response.volumes()) items.push_back(volume_value(volume));
    }
    out_ += SHOAL_TRY(render_inspect(output_.format, items));
    return ok_status();
  }

  Status operator()(const VolumeRemoveCommand& command) {
    ErrorList errors;
    for (const std::string& name : command.volumes) {
      const Status removed = remove(name);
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
    if (!command.force) {
      SHOAL_TRY(filtered(command.filters));  // reports a bad filter before the question
      if (!confirmed("This will remove all volumes that no container has.")) return ok_status();
    }
    return prune(client_, kPruneVolumes, command.filters, "Deleted Volumes:\n", out_);
  }

 private:
  Status remove(const std::string& name) {
    containers::RemoveVolumeRequest request;
    request.set_name(name);
    SHOAL_TRY(client_.call(kRemoveVolume, request));
    return ok_status();
  }

  Result<containers::ListVolumesResponse> filtered(const std::vector<std::string>& filters) {
    return list_filtered(client_, kListVolumes, kFindVolumes, {}, filters);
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
