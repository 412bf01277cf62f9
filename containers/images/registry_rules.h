// The host's own rules for reaching a registry: the files that skopeo obeys, and the proxy
// variables. Shoal's own requests (registry_http.h) follow the simple rules, and leave an image to
// skopeo if any other rule may concern it.
//
// Thread rule: any thread that may block.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "model/container/image_name.h"

namespace shoal::worker {

// Returns whether a containers-policy.json(5) accepts the image without a signature.
bool accepts_unsigned(std::string_view policy, const ImageReference& image);

// Returns whether a containers-registries.conf(5) may block, redirect or mirror the registry.
bool may_configure_registry(std::string_view conf, const std::string& host);
bool host_configures_registry(const std::string& host);
// Returns whether such a file may also keep skopeo from contacting the registry itself.
bool may_reroute_registry(std::string_view conf, const std::string& host);
bool host_reroutes_registry(const std::string& host);
// Returns whether such a file has tables for exactly this registry, and all call it insecure.
bool declares_insecure(std::string_view conf, const std::string& host);
bool host_declares_insecure(const std::string& host);

// Returns whether root may have stored a login for the registry (containers-auth.json(5)).
bool host_has_login(const std::string& host);
// Returns the USER:PASSWORD that the first such file has for a repository, or else an empty string.
// The result is also empty if a credential helper may have the login.
std::string host_login(const std::string& repository);
std::string login_in_auth_file(std::string_view text, const std::string& repository);
// Returns the credential helpers that skopeo asks for a repository's login, in its order.
std::vector<std::string> host_credential_helpers(const std::string& repository);
// Returns the list `credential-helpers` of a containers-registries.conf(5).
std::vector<std::string> helpers_in_registries_conf(std::string_view conf);

// The paths are empty if the host has no such file for the registry (containers-certs.d(5)).
struct RegistryCertificates {
  std::string authorities;  // PEM, with the system's; empty if the registry has none of its own
  std::string client_certificate_path;
  std::string client_key_path;
};
RegistryCertificates host_certificates(const std::string& host);

// Reads NO_PROXY as Go does, which differs from curl in ports, subnets and loopback addresses.
// `authority` is HOST[:PORT].
bool bypasses_proxy(std::string_view no_proxy, const std::string& authority, bool https);
// Returns an empty string for a direct connection.
std::string host_proxy(const std::string& authority, bool https);

}  // namespace shoal::worker
