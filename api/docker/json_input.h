// The handlers of the Docker API read a request as a JsonInput and answer with a Value.
#pragma once

#include "api/view/value.h"
#include "model/settings/json_input.h"

namespace shoal::api::docker {

using gotemplate::Value;
using shoal::JsonInput;

}  // namespace shoal::api::docker
