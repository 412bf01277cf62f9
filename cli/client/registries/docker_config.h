// Reads and edits Docker's client configuration, config.json, which Shoal shares with `docker`.
#pragma once

#include <boost/json/object.hpp>
#include <functional>
#include <string>

#include "base/types/result.h"

namespace shoal::cli {

// Returns $DOCKER_CONFIG/config.json or $HOME/.docker/config.json. The result is empty when neither
// variable is set.
std::string docker_config_path();

// A missing or empty file is an empty object. No error quotes the content.
Result<boost::json::object> read_docker_config(const std::string& path);

// Applies `edit` to the file's content and replaces the file atomically, with mode 0600. The file
// keeps its owner, and a symbolic link keeps its target. A file that cannot be parsed is left
// untouched. Concurrent edits by `shoal` run one after the other.
Status edit_docker_config(const std::string& path,
                          const std::function<Status(boost::json::object&)>& edit);

}  // namespace shoal::cli
