#include "model/slot_volumes.h"

#include <algorithm>
#include <cctype>

#include "model/container/long_names.h"
#include "model/project_data.h"

namespace shoal::manager {

bool keeps_anonymous_volumes(const ServiceSpec& spec) {
  return spec.mode == ServiceMode::kReplicated && spec.replicas <= 1 &&
         !opts_out_of_data_rules(spec);
}

std::string name_for_path(const std::string& prefix, const std::string& path) {
  constexpr size_t kHashDigits = 8;
  // A name of a secret has at most 64 characters.
  constexpr size_t kMaxReadable = 64 - kHashDigits - 1;
  std::string name = prefix + "_" + path.substr(path.rfind('/') + 1);
  name.resize(std::min(name.size(), kMaxReadable));
  std::ranges::replace_if(
      name, [](unsigned char c) { return std::isalnum(c) == 0 && c != '_' && c != '.'; }, '-');
  const std::string hashed = abbreviate_name(prefix + "/" + path);
  return name + "-" + hashed.substr(hashed.size() - kHashDigits);
}

}  // namespace shoal::manager
