// The documents of `info` and `image inspect`, with Docker's field names, and the texts of `info`
// and `node inspect --pretty`.
#pragma once

#include <string>

#include "api/view/value.h"
#include "proto/resources.pb.h"

namespace shoal::cli {

Value info_document(const resources::SystemDescription& system);
std::string info_text(const resources::SystemDescription& system);

Value image_document(const resources::ImageDescription& image);

std::string node_text(const common::Node& node);

}  // namespace shoal::cli
