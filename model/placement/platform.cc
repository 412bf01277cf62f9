#include "model/placement/platform.h"

#include <algorithm>

#include "model/rules/rules.h"

namespace shoal::manager {
namespace {

// Removes the text up to the next slash from `rest`, and returns that text in lower case.
std::string take_platform_part(std::string_view& rest) {
  const size_t end = std::min(rest.find('/'), rest.size());
  std::string part = folded(rest.substr(0, end));
  rest.remove_prefix(std::min(end + 1, rest.size()));
  return part;
}

bool runs_platform(const NodeDescription& node, std::string_view platform) {
  const std::string os = take_platform_part(platform);
  const std::string wanted = normalized_architecture(take_platform_part(platform));
  const std::string variant = take_platform_part(platform);
  if (!os.empty() && os != folded(node.os)) return false;
  const std::string actual = normalized_architecture(node.architecture);
  if (wanted.empty() || wanted == actual) return true;
  // An "armv7l" node runs the variants v5, v6 and v7.
  return wanted == "arm" && actual.starts_with("armv") && variant <= actual.substr(3, 2);
}

}  // namespace

std::string normalized_architecture(std::string_view name) {
  std::string lower = folded(name);
  if (lower == "x86_64") return "amd64";
  if (lower == "aarch64") return "arm64";
  if (lower == "i386" || lower == "i686") return "386";
  if (lower == "loongarch64") return "loong64";
  return lower;
}

bool supports_platform(const NodeDescription& node, const std::vector<std::string>& platforms) {
  const auto runs = [&node](const std::string& platform) { return runs_platform(node, platform); };
  return platforms.empty() || std::ranges::any_of(platforms, runs);
}

}  // namespace shoal::manager
