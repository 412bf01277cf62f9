// The handlers that move images in and out, and that report their progress as JSON lines.
#pragma once

#include "api/docker/exchange.h"

namespace shoal::api::docker {

// The first line begins the response, so an earlier error still gets its own HTTP status.
Status send_progress(Exchange& exchange, const Value& line);
// Returns the error, or sends it as the last line if the response has begun.
Status report_transfer_error(Exchange& exchange, const Error& error);
// Returns the Dockerfile instructions in the query's `changes`.
std::vector<std::string> requested_changes(const Exchange& exchange);
// Returns the query's `platform`, which is an OCI platform in JSON, as OS/ARCHITECTURE[/VARIANT].
// As in Docker, it is empty in a request of an API version before 1.`since`.
Result<std::string> requested_platform(const Exchange& exchange, int since);

// POST /images/create pulls or imports.
Status handle_image_create(Exchange& exchange);
Status handle_image_load(Exchange& exchange);
Status handle_image_push(Exchange& exchange);
Status handle_image_save(Exchange& exchange, const std::vector<std::string>& names);

}  // namespace shoal::api::docker
