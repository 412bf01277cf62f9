// Makes a service spec come back as it was sent, without storing a second copy of it.
//
// The JSON of a spec is generated from the stored message. Where the client's JSON differs, because
// it omitted a default or spelled a value differently, an override is stored with the spec
// (services.DockerForm). An override names the generated value that it replaces. If `shoal service
// update` changes that value, the override no longer applies, and the new value is shown.
//
// The override holds a hash of that value, so the generated JSON is a stored format: every version
// must generate the same text from the same message. Otherwise it drops the overrides that another
// version stored. tests/settings/released_services_test.cc compares it with that of the releases.
#pragma once

#include "api/view/value.h"
#include "proto/services.pb.h"

namespace shoal::cli {

// Returns the spec in the form that translate_spec() reads: normalized, with all networks in
// TaskTemplate and predefined networks by name.
Value restore_spec(const services::ServiceSpec& spec);
bool has_top_level_networks(const services::ServiceSpec& spec);

// Sets spec.docker_form such that restore_spec() returns `sent`. `form` has no overrides yet.
// Returns false if the overrides did not fit, in which case the largest ones were left out.
bool remember_spec(const Value& sent, services::DockerForm form, services::ServiceSpec& spec);

}  // namespace shoal::cli
