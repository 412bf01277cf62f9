// Creates the fast path's maps and loads its programs (programs.c), which are embedded in the
// daemon. A program lives while a descriptor or a tc filter refers to it, and keeps its maps alive.
//
// The programs have no relocations and need no BTF, so the loader calls bpf(2) directly.
#pragma once

#include <array>
#include <cstdint>
#include <string>

#include "base/runtime/unique_fd.h"
#include "base/types/result.h"
#include "vxlan/fastpath/layout.h"

namespace shoal::vxlan {

struct BpfProgram {
  UniqueFd fd;
  uint32_t id = 0;
};

// The index is a FastParameter. The value for a map is its descriptor.
using FastParameters = std::array<uint32_t, kFastParameterCount>;

// `name` is that of a function in programs.c.
Result<BpfProgram> load_fast_program(const std::string& name, const FastParameters& parameters);

Result<UniqueFd> create_flows_map();
Result<UniqueFd> create_ports_map();
Status put_fast_port(const UniqueFd& ports, const FastPortKey& key, const FastPort& port);
void erase_fast_port(const UniqueFd& ports, const FastPortKey& key);

}  // namespace shoal::vxlan
