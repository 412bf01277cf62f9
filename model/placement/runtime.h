// The names of OCI runtimes, and whether a node has the runtime that a task names. Pure.
//
// As in Docker, a name is either a key of the node's option `runtimes`, or the name of a containerd
// shim such as io.containerd.runsc.v1, which needs no configuration.
#pragma once

#include <string>
#include <string_view>

#include "base/types/result.h"
#include "model/objects.h"

namespace shoal::manager {

inline constexpr char kStockRuntime[] = "runc";
inline constexpr char kRuncShim[] = "io.containerd.runc.v2";
inline constexpr size_t kMaxRuntimeName = 64;

// Every node has runc under both of its names.
bool is_stock_runtime(std::string_view name);

// Returns Docker's error for a runtime that a node does not know.
Error unknown_runtime(std::string_view name);

// A name has no slash, because containerd would run the program at that path.
Status check_runtime_name(std::string_view name);

// Returns the program that containerd runs for a shim, such as containerd-shim-runsc-v1 for
// io.containerd.runsc.v1. Returns "" if `name` does not have the form of a shim's name.
std::string shim_program(std::string_view name);

// An empty `runtime` is the node's default. A node of 0.3.0 reports no runtimes, and has only runc.
bool has_runtime(const NodeDescription& node, std::string_view runtime);

}  // namespace shoal::manager
