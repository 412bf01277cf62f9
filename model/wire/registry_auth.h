// Translates registry credentials to the form that a host's image calls take.
#pragma once

#include "model/services.h"
#include "proto/containers.pb.h"

namespace shoal::manager::wire {

inline containers::RegistryAuth to_registry_auth(const RegistryCredentials& credentials) {
  containers::RegistryAuth auth;
  auth.set_server(credentials.registry);
  auth.set_username(credentials.username);
  auth.set_password(credentials.password);
  auth.set_identity_token(credentials.identity_token);
  return auth;
}

}  // namespace shoal::manager::wire
