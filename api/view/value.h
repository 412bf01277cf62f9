// Every command's output is built from Values before it becomes JSON, a table or a template's text.
#pragma once

#include "base/template/value.h"

namespace shoal::cli {

using gotemplate::Value;

}  // namespace shoal::cli
