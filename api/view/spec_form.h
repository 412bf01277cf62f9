// Makes a service spec come back as it was sent, without storing a second copy of it.
//
// The JSON of a spec is generated from the stored message. Where the client's JSON differs, because
// it omitted a default or spelled a value differently, an override is stored with the spec
// (services.DockerForm). An override names the generated value that it replaces. If `shoal service
// update` changes that value, the override no longer applies, and the new value is shown.
#pragma once

#include "api/docker/json_input.h"
#include "proto/services.pb.h"

namespace shoal::api::docker {

// Returns the spec in the form that translate_spec() reads: normalized, with all networks in
// TaskTemplate and predefined networks by name.
Value restore_spec(const services::ServiceSpec& spec);
bool has_top_level_networks(const services::ServiceSpec& spec);

// Sets spec.docker_form such that restore_spec() returns `sent`. `form` has no overrides yet.
// Returns false if the overrides did not fit, in which case the largest ones were left out.
bool remember_spec(const Value& sent, services::DockerForm form, services::ServiceSpec& spec);

}  // namespace shoal::api::docker
