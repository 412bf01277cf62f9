#include "api/view/volume_view.h"

#include "api/view/values.h"
#include "base/types/time.h"

namespace shoal::cli {

Value docker_volume_document(const containers::Volume& volume) {
  return Value::object({{"CreatedAt", to_rfc3339({volume.created_at()})},
                        {"Driver", "local"},
                        {"Labels", map_or_null(volume.labels())},
                        {"Mountpoint", volume.path()},
                        {"Name", volume.name()},
                        {"Options", map_or_null(volume.options())},
                        {"Scope", "local"}});
}

}  // namespace shoal::cli
