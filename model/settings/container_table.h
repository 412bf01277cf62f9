// The table of a container's settings. Its fields belong to a ContainerSpec.
#pragma once

#include <span>

#include "model/settings/setting.h"

namespace shoal::settings {

// Flags are applied, and listed in the help, in the order of the rows.
std::span<const Setting> container_rows();
const Table& container_table();

}  // namespace shoal::settings
