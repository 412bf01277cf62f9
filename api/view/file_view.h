// Secrets and configs: Docker's document, the row of `ls` and the text of `inspect --pretty`. None
// of them shows the data of a secret.
#pragma once

#include <string>

#include "api/view/value.h"
#include "base/types/time.h"
#include "proto/services.pb.h"

namespace shoal::cli {

// Returns the document of GET /secrets/ID or GET /configs/ID.
Value docker_file_document(const services::File& file);
uint64_t data_version_of(const services::File& file);  // from 1
Value file_row(const services::File& file, WallTime now);
std::string file_text(const services::File& file);

}  // namespace shoal::cli
