// Translates a normalized service spec into the message that the managers store.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "api/docker/json_input.h"
#include "proto/containers.pb.h"
#include "proto/services.pb.h"

namespace shoal::api::docker {

struct TranslatedSpec {
  services::ServiceSpec spec;  // without task.container
  containers::ContainerSpec container;
  std::vector<std::string> warnings;
  Status status = ok_status();  // The other members hold what could be read despite an error.
};

// Only TaskTemplate.Networks is read. Each Target is the ID of an overlay network, or the name of a
// predefined one. Specs that differ only in omitted defaults have the same translation.
TranslatedSpec translate_spec(const Value& spec);

inline bool is_predefined_network(std::string_view name) {
  return name == "host" || name == "none" || name == "bridge";
}

}  // namespace shoal::api::docker
