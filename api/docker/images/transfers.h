// The handlers that move images in and out, and that report their progress as JSON lines.
#pragma once

#include "api/docker/exchange.h"

namespace shoal::api::docker {

// POST /images/create pulls or imports.
Status handle_image_create(Exchange& exchange);
Status handle_image_load(Exchange& exchange);
Status handle_image_push(Exchange& exchange);
Status handle_image_save(Exchange& exchange, const std::vector<std::string>& names);

}  // namespace shoal::api::docker
