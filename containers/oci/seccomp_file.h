// Translates a seccomp profile in Docker's format into the "seccomp" object of an OCI runtime
// specification. Docker's format adds "archMap", and conditions under which a rule applies. Pure.
#pragma once

#include <boost/json/object.hpp>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/types/result.h"

namespace shoal::worker {

using KernelVersion = std::pair<unsigned, unsigned>;  // The major and the minor number.

// Reads the beginning of a text such as "6.1.0-13". Returns kInvalidArgument.
Result<KernelVersion> parse_kernel_version(std::string_view text);

// Keeps the rules that apply to this architecture, `capabilities` and `kernel`. Returns
// kInvalidArgument for a malformed profile, whether or not the malformed rule applies.
Result<boost::json::object> convert_seccomp_profile(std::string_view text,
                                                    const std::vector<std::string>& capabilities,
                                                    KernelVersion kernel);

}  // namespace shoal::worker
