#include "cli/client/registries/registry_commands.h"

#include <unistd.h>

#include <cstdio>
#include <iostream>

#include "base/runtime/prompt.h"
#include "cli/client/registries/credential_store.h"
#include "cli/client/registries/docker_config.h"
#include "model/container/image_name.h"
#include "model/quote.h"
#include "model/registry.h"
#include "model/wire/registry_auth.h"
#include "model/wire/registry_wire.h"

namespace shoal::cli {
namespace {

using manager::RegistryCredentials;

// The daemon gives up on a silent registry before this, and then says why.
constexpr uint32_t kLoginSeconds = 90;

void warn_of_login(const std::string& text) { std::cerr << "WARNING: " << text << "\n"; }

// An image name could not refer to any other server.
Result<std::string> login_registry(const std::string& server) {
  std::string registry = manager::server_registry(server);
  const std::string image = registry + "/image";
  if (whole_image_name(image) && manager::image_registry(image) == registry) return registry;
  // A mistaken USER:PASSWORD@HOST must not be echoed.
  return invalid_argument("invalid registry " + quote_input(server.substr(server.rfind('@') + 1)) +
                          ": expected only HOST:PORT, or a host name that contains a dot");
}

// Only the final line ending is removed, because a password may be a whole JSON key file.
Result<std::string> password_from_stdin() {
  std::string text(manager::wire::kMaxRegistrySecretBytes + sizeof "\r\n", '\0');
  text.resize(std::fread(text.data(), 1, text.size(), stdin));
  if (text.ends_with('\n')) text.pop_back();
  if (text.ends_with('\r')) text.pop_back();
  if (text.size() <= manager::wire::kMaxRegistrySecretBytes) return text;
  return invalid_argument("the password on standard input exceeds 16 KiB");
}

Result<RegistryCredentials> typed_login(const LoginCommand& command, const std::string& registry) {
  RegistryCredentials login{registry, command.username, command.password.value_or(""), ""};
  if (command.password) warn_of_login("--password is insecure: use --password-stdin");
  if (command.password_stdin) login.password = SHOAL_TRY(password_from_stdin());
  const bool has_password = command.password || command.password_stdin;
  if ((login.username.empty() || !has_password) && isatty(STDIN_FILENO) == 0) {
    return invalid_argument(
        "cannot ask for a login, because standard input is not a terminal: use --username and "
        "--password-stdin");
  }
  if (login.username.empty()) {
    std::fputs("Username: ", stderr);
    std::getline(std::cin, login.username);
  }
  if (login.username.empty() || login.username.find(':') != std::string::npos) {
    return invalid_argument("invalid username: it must not be empty or contain a colon");
  }
  if (!has_password) {
    const auto typed = read_secret("Password: ");
    if (typed) login.password = *typed;
  }
  if (login.password.empty()) return invalid_argument("the password is empty");
  SHOAL_TRY(check_credentials_text(login));
  return login;
}

Status verify_login(Client& client, const RegistryCredentials& login) {
  containers::LoginRequest request;
  *request.mutable_auth() = manager::wire::to_registry_auth(login);
  SHOAL_TRY(client.call(kLogin, request, kLoginSeconds));
  return ok_status();
}

// Returns false when the user has to type a login.
Result<bool> verify_stored_login(Client& client, const CredentialStore& store,
                                 const std::string& registry) {
  const auto stored = store.find(registry);
  if (!stored) warn_of_login(stored.error().message);
  if (!stored || !*stored) return false;
  std::fputs("Authenticating with existing credentials...\n", stderr);
  const Status verified = verify_login(client, **stored);
  if (verified) return true;
  if (verified.error().code != ErrorClass::kUnauthenticated || isatty(STDIN_FILENO) == 0) {
    return verified.error();
  }
  warn_of_login("the stored credentials are invalid or expired");
  return false;
}

Status run_registry_command(Client& client, const LoginCommand& command, std::string& out) {
  const std::string registry = SHOAL_TRY(login_registry(command.server));
  const CredentialStore store(docker_config_path());
  const bool typed = !command.username.empty() || command.password;
  if (typed || !SHOAL_TRY(verify_stored_login(client, store, registry))) {
    const RegistryCredentials login = SHOAL_TRY(typed_login(command, registry));
    SHOAL_TRY(verify_login(client, login));
    if (SHOAL_TRY(store.store(login)) == CredentialStore::Place::kFile) {
      warn_of_login("the password is stored unencrypted in " + store.path() +
                    "; a credential helper (\"credsStore\") avoids that");
    }
  }
  out += "Login Succeeded\n";
  return ok_status();
}

Status run_registry_command(Client& /*client*/, const LogoutCommand& command, std::string& out) {
  const std::string registry = manager::server_registry(command.server);
  const bool erased = SHOAL_TRY(CredentialStore(docker_config_path()).erase(registry));
  out += (erased ? "Removing login credentials for " : "Not logged in to ") + registry + "\n";
  return ok_status();
}

}  // namespace

Status execute_registry_command(Client& client, const RegistryCommand& command, std::string& out) {
  return std::visit([&](const auto& each) { return run_registry_command(client, each, out); },
                    command);
}

containers::RegistryAuth stored_registry_login(const std::string& image,
                                               const std::string& action) {
  const auto login = CredentialStore(docker_config_path()).find(manager::image_registry(image));
  if (!login) warn_of_login(action + " without credentials: " + login.error().message);
  return login && *login ? manager::wire::to_registry_auth(**login) : containers::RegistryAuth();
}

void add_registry_login(containers::PullImageRequest& request) {
  const containers::RegistryAuth auth = stored_registry_login(request.name(), "pulling");
  if (auth.ByteSizeLong() != 0) *request.mutable_auth() = auth;
}

Result<std::optional<services::RegistryCredentials>> login_for_service(const std::string& image) {
  using Found = std::optional<services::RegistryCredentials>;
  const std::string registry = manager::image_registry(image);
  const auto login = SHOAL_TRY(CredentialStore(docker_config_path()).find(registry));
  if (!login) {
    warn_of_login("--with-registry-auth found no login for " + registry + ": run `shoal login " +
                  registry + "` if the image is private");
    return Found();
  }
  return Found(manager::wire::to_wire(*login));
}

}  // namespace shoal::cli
