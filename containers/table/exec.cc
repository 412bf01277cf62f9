#include "containers/table/exec.h"

#include <algorithm>
#include <utility>

#include "containers/spec/container_spec.h"

namespace shoal::worker {

std::vector<std::string> exec_environment(std::vector<std::string> env,
                                          const containers::ContainerSpec& spec,
                                          const containers::ExecRequest& request) {
  constexpr char kDefaultTerm[] = "TERM=xterm";
  const auto is_term = [](const std::string& variable) {
    return variable == "TERM" || variable.starts_with("TERM=");
  };
  if (std::ranges::none_of(spec.env(), is_term)) {
    if (spec.tty()) std::erase(env, kDefaultTerm);
    if (request.tty() && std::ranges::none_of(env, is_term)) env.emplace_back(kDefaultTerm);
  }
  return merge_env(std::move(env), {request.env().begin(), request.env().end()});
}

}  // namespace shoal::worker
