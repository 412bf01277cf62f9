// CredentialStore keeps the user's registry logins where Docker keeps them: in the credential
// helper that config.json names for a registry ("credHelpers", then "credsStore"), or else in its
// "auths".
//
// A registry is "HOST[:PORT]" as model/registry.h returns it. No error quotes a secret.
#pragma once

#include <optional>
#include <string>

#include "base/types/result.h"
#include "model/services.h"

namespace shoal::cli {

class CredentialStore {
 public:
  explicit CredentialStore(std::string config_path) : path_(std::move(config_path)) {}

  Result<std::optional<manager::RegistryCredentials>> find(const std::string& registry) const;

  enum class Place : uint8_t { kFile, kHelper };
  Result<Place> store(const manager::RegistryCredentials& credentials) const;
  // Returns whether there was a login to remove.
  Result<bool> erase(const std::string& registry) const;

  const std::string& path() const { return path_; }

 private:
  std::string path_;
};

// Refuses credentials that cannot be sent, because they are not UTF-8.
Status check_credentials_text(const manager::RegistryCredentials& credentials);

}  // namespace shoal::cli
