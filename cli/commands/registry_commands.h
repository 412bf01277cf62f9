// The parsed forms of `shoal login` and `shoal logout`.
#pragma once

#include <optional>
#include <string>
#include <variant>

namespace shoal::cli {

// An empty server is Docker Hub.
struct LoginCommand {
  std::string server;
  std::string username;
  std::optional<std::string> password;
  bool password_stdin = false;
};
struct LogoutCommand {
  std::string server;
};

using RegistryCommand = std::variant<LoginCommand, LogoutCommand>;

}  // namespace shoal::cli
