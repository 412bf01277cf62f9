// Translates registry credentials to and from proto/services.proto. No error quotes a secret.
#pragma once

#include <optional>

#include "base/types/result.h"
#include "model/services.h"
#include "proto/services.pb.h"

namespace shoal::manager::wire {

// The tokens of cloud registries are a few KiB long.
inline constexpr size_t kMaxRegistrySecretBytes = 16U << 10;

services::RegistryCredentials to_wire(const RegistryCredentials& credentials);
Result<RegistryCredentials> from_wire(const services::RegistryCredentials& credentials);

// These two translate the optional field `registry_credentials` of a message.
template <typename Message>
void put_credentials(const std::optional<RegistryCredentials>& credentials, Message& message) {
  if (credentials) *message.mutable_registry_credentials() = to_wire(*credentials);
}
template <typename Message>
Result<std::optional<RegistryCredentials>> credentials_in(const Message& message) {
  std::optional<RegistryCredentials> out;
  if (message.has_registry_credentials()) {
    out = SHOAL_TRY(from_wire(message.registry_credentials()));
  }
  return out;
}

// to_wire(Service) leaves the credentials out, so that no response can show them. Only the
// managers' store uses this form, which includes them.
services::Service to_stored_wire(const Service& service);

}  // namespace shoal::manager::wire
