#include "model/wire/registry_wire.h"

#include "model/wire/checks.h"
#include "model/wire/common_wire.h"
#include "model/wire/service_wire.h"

namespace shoal::manager::wire {

services::RegistryCredentials to_wire(const RegistryCredentials& credentials) {
  services::RegistryCredentials out;
  out.set_registry(credentials.registry);
  out.set_username(credentials.username);
  out.set_password(credentials.password);
  out.set_identity_token(credentials.identity_token);
  return out;
}

Result<RegistryCredentials> from_wire(const services::RegistryCredentials& credentials) {
  RegistryCredentials out;
  out.registry = SHOAL_TRY(text(credentials.registry(), "the registry's name", kMaxText));
  out.username = SHOAL_TRY(text(credentials.username(), "the registry username", kMaxText));
  out.password =
      SHOAL_TRY(text(credentials.password(), "the registry password", kMaxRegistrySecretBytes));
  out.identity_token =
      SHOAL_TRY(text(credentials.identity_token(), "the registry token", kMaxRegistrySecretBytes));
  return out;
}

services::Service to_stored_wire(const Service& service) {
  services::Service out = to_wire(service);
  for (const RegistryCredentials& credentials : service.registry_credentials) {
    *out.add_registry_credentials() = to_wire(credentials);
  }
  return out;
}

}  // namespace shoal::manager::wire
