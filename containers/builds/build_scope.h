// BuildScope follows the ARG and ENV instructions of one stage, or those before the first stage.
//
// The values serve `RUN --mount` and the limits. The cache does not rely on them, because buildah
// expands variables by its own rules. It uses fingerprints, which cover every text that an
// argument's value may come from. No I/O.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "containers/oci/dockerfile.h"

namespace shoal::worker {

class BuildScope {
 public:
  // `given` are the client's arguments, and must outlive this object.
  BuildScope(const BuildVariables& given, BuildVariables predefined)
      : given_(&given), values_(std::move(predefined)) {}

  // Each takes the text after the keyword. They fail if a limit is exceeded.
  Status declare(std::string_view text, const BuildScope& global);
  Status set_env(std::string_view text);
  // Takes a variable of the base image, as NAME=VALUE.
  Status inherit_env(const std::string& variable);

  // Expands `text` as one word.
  Result<std::string> expand(const std::string& text) const;
  // Returns an upper bound for the size of `text` with its variables expanded.
  size_t expanded_bytes(std::string_view text) const;
  size_t bytes() const;

  // Returns a text that changes with each argument that `text` may use. It is empty without any.
  std::string fingerprint(std::string_view text) const;
  // Returns the same for all arguments that were declared since the last call.
  std::string take_declared() { return std::exchange(declared_, {}); }

 private:
  Result<std::vector<std::string>> assignments(std::string_view text) const;
  Status set(const std::string& name, std::string value);

  const BuildVariables* given_;
  BuildVariables values_;
  std::set<std::string> env_;  // These names hide arguments.
  BuildVariables fingerprints_;
  std::string declared_;
};

}  // namespace shoal::worker
