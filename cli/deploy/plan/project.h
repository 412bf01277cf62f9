// Project: a Compose project as `config --format json` prints it. Compose has already merged the
// files, applied the profiles, substituted the variables and expanded the short forms. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "cli/migrate/plan/documents.h"

namespace shoal::cli::deploy {

using gotemplate::Value;
using migrate::array_of;
using migrate::at;
using migrate::encryption_command;
using migrate::entry_at;
using migrate::find_item;
using migrate::flag_at;
using migrate::has_encryption;
using migrate::items_at;
using migrate::listed;
using migrate::members_at;
using migrate::number_at;
using migrate::put;
using migrate::put_entry;
using migrate::text_at;
using migrate::texts_at;

struct Project {
  Value model;  // "$$" is unescaped
  std::string name;
  // Compose 2 omits `create_host_path` if it is false, and later versions if it is true.
  bool creates_host_paths = false;
  bool has_buildkit = false;  // The user has chosen a builder of buildx.

  // Returns the member `key` of a section such as "volumes", or null. A key may contain dots.
  const Value& entry(std::string_view section, std::string_view key) const;
  // Returns the name that a service, network, volume, secret or config has on the cluster. A name
  // that the managers would refuse for its length is abbreviated.
  std::string name_of(std::string_view section, const std::string& key) const;
  // Returns the image that the service names, or else the one that Compose builds for it.
  std::string image_of(const std::string& service) const;
};

// `version` is the output of `version --short`.
Result<Project> read_project(std::string_view json, std::string_view version);

bool is_external(const Value& definition);

// A service's spec expands templates in some of its texts. The result expands to `text`.
std::string literal(std::string_view text);

// Lists the first few of `texts`, and says how many more there are.
std::string shortened(std::vector<std::string> texts);

}  // namespace shoal::cli::deploy
