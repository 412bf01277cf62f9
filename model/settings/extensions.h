// Extensions are the settings that Shoal's services have and Swarm's lack, such as Privileged. Each
// is a row of the container table with the member `extension`.
//
// Docker's clients decode a spec into Swarm's types, so they drop the extensions when they send it
// back. An update that omits one therefore keeps it, and only an explicit empty value clears it.
#pragma once

#include <string>
#include <vector>

#include "model/settings/json_input.h"

namespace shoal::settings {

// Returns the JSON names of the extensions that are set, such as "Devices".
std::vector<std::string> extensions_in(gotemplate::Value spec);

// Copies each extension that the request's `body` omits from `stored` into `sent`. Both are
// normalized specs. Before version 44 of the API, clients also lack three members of Privileges.
void keep_omitted_extensions(const JsonInput& body, int api_version, gotemplate::Value stored,
                             gotemplate::Value& sent);

}  // namespace shoal::settings
