// The handler of GET /system/df.
#pragma once

#include "api/docker/exchange.h"

namespace shoal::api::docker {

Status handle_disk_usage(Exchange& exchange);

}  // namespace shoal::api::docker
