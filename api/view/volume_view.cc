#include "api/view/volume_view.h"

#include "api/view/values.h"
#include "base/types/time.h"
#include "model/settings/json_input.h"

namespace shoal::cli {

Value docker_volume_document(const containers::Volume& volume) {
  Value out = Value::object({{"CreatedAt", to_rfc3339({volume.created_at()})},
                             {"Driver", volume.plugin().empty() ? "local" : volume.plugin()},
                             {"Labels", map_or_null(volume.labels())},
                             {"Mountpoint", volume.path()},
                             {"Name", volume.name()},
                             {"Options", map_or_null(volume.options())},
                             {"Scope", volume.global() ? "global" : "local"}});
  if (volume.plugin_status().empty()) return out;
  if (const auto status = JsonInput::parse(volume.plugin_status()))
    out.set("Status", status->value());
  return out;
}

}  // namespace shoal::cli
