#include "model/placement/runtime.h"

#include <algorithm>

#include "model/quote.h"
#include "model/rules/rules.h"

namespace shoal::manager {

bool is_stock_runtime(std::string_view name) { return name == kStockRuntime || name == kRuncShim; }

Error unknown_runtime(std::string_view name) {
  return invalid_argument("unknown or invalid runtime name: " +
                          printable(name.substr(0, kMaxRuntimeName)));
}

Status check_runtime_name(std::string_view name) {
  const auto is_allowed = [](char c) { return c > ' ' && c <= '~' && c != '/'; };
  if (!name.empty() && name.size() <= kMaxRuntimeName && std::ranges::all_of(name, is_allowed)) {
    return ok_status();
  }
  return invalid_argument("unknown or invalid runtime name: " + quote_input(name) +
                          ": expected 1 to " + std::to_string(kMaxRuntimeName) +
                          " printable ASCII characters, without spaces and slashes");
}

std::string shim_program(std::string_view name) {
  const size_t last = name.rfind('.');
  if (last == name.npos || name.starts_with('.') || !check_runtime_name(name)) return "";
  const size_t previous = name.rfind('.', last - 1);
  const size_t start = previous == name.npos ? 0 : previous + 1;
  return std::string("containerd-shim-")
      .append(name.substr(start, last - start))
      .append("-")
      .append(name.substr(last + 1));
}

bool has_runtime(const NodeDescription& node, std::string_view runtime) {
  return runtime.empty() || is_stock_runtime(runtime) ||
         std::ranges::find(node.runtimes, runtime) != node.runtimes.end();
}

}  // namespace shoal::manager
