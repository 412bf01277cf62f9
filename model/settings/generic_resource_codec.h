// The generic resources of a service or a node, in Docker's JSON and in flags.
//
// Release 0.2.0 accepted a service's generic resources and reserved nothing. It kept them only in
// the spec's DockerForm. No node of such a cluster need offer them, so they stay unreserved until a
// client changes the list. A new list that cannot be reserved, such as one that names a unit, is
// kept in the same way.
#pragma once

#include "model/objects.h"
#include "model/settings/setting.h"
#include "model/wire/common_wire.h"
#include "proto/services.pb.h"

namespace shoal::settings {

extern const Codec kGenericResources;

Value generic_resources_value(const manager::wire::WireResources& resources);

// Returns the generic resources that a service has only in this ServiceSpec.docker_form.
manager::GenericResources unreserved_resources(const std::string& docker_form);

}  // namespace shoal::settings
