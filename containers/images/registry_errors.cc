#include "containers/images/registry_errors.h"

#include <algorithm>
#include <initializer_list>

#include "base/codec/text.h"
#include "base/codec/unicode.h"
#include "base/types/error_reason.h"
#include "base/types/format.h"
#include "model/quote.h"

namespace shoal::worker {
namespace {

// Each phrase has a space or a capital, so that a repository's name cannot match it.
bool has_phrase(std::string_view text, std::initializer_list<std::string_view> phrases) {
  return std::ranges::any_of(phrases, [&](auto phrase) { return text.find(phrase) != text.npos; });
}

bool is_broken_connection(std::string_view text) {
  return has_phrase(
      text, {" EOF", "connection reset", "broken pipe", "stream error", "GOAWAY", "server closed",
             "transport connection broken", "Bad Gateway", "Service Unavailable", "Gateway Timeout",
             "Internal Server Error", "from registry 50", "fetching blob 50", "HTTP status: 50"});
}

// Returns the part of the complaint that is safe to show, in parentheses.
std::string safe_detail(std::string_view complaint, const containers::RegistryAuth& auth) {
  std::string detail;
  bool in_query = false;  // A URL's query may hold a user name or a signature.
  for (const char c : complaint) {
    in_query = c == '?' || (in_query && c != '"' && c != ' ');
    if (!in_query) detail += c;
  }
  // A registry may echo what it was sent.
  const std::string basic =
      auth.password().empty() ? "" : to_base64(as_bytes(auth.username() + ":" + auth.password()));
  for (const std::string& secret : {auth.password(), auth.identity_token(), basic}) {
    if (!secret.empty() && complaint.find(secret) != complaint.npos) return "";
  }
  return " (" + printable_text(detail, detail.size()) + ")";
}

}  // namespace

Error registry_error(std::string_view complaint, const std::string& host,
                     const containers::RegistryAuth& auth) {
  // `skopeo inspect` starts every complaint like this, although the name is valid.
  if (const size_t end = complaint.find("\": ");
      complaint.starts_with("Error parsing image name") && end != complaint.npos) {
    complaint.remove_prefix(end + 3);
  }
  if (logs_rate_limit(complaint, host)) complaint = "toomanyrequests: status 429";
  const std::string detail = safe_detail(complaint, auth);
  const ErrorReason broken =
      is_broken_connection(complaint) ? ErrorReason::kRegistryConnectionBroken : ErrorReason::kNone;
  // The errors of mirrors come first, in brackets. The registry's own error decides.
  if (const size_t end = complaint.rfind("]): "); end != complaint.npos)
    complaint.remove_prefix(end);
  const std::string registry = "registry " + host;
  if (has_phrase(complaint, {"Source image rejected", "trust policy", " is blocked in "})) {
    return permission_denied("the host's policy in /etc/containers forbids this image" + detail);
  }
  if (has_phrase(complaint, {"x509: ", "HTTP response to HTTPS client"})) {
    return unavailable(registry + " is unreachable over verified TLS" + detail +
                       ": put its CA certificate in /etc/docker/certs.d/" + host +
                       "/ca.crt, or add the registry to insecure-registries")
        .because(broken);
  }
  if (has_phrase(complaint, {"toomanyrequests: ", "too many requests", "Too Many Requests"})) {
    return unavailable(registry + " limits the rate of requests" + detail + ": try again later")
        .because(ErrorReason::kRegistryRateLimited);
  }
  if (has_phrase(complaint, {"access to the resource is denied", " denied: ", "(Forbidden)"})) {
    // A registry also denies access for a full quota or a quarantined image, and then says so.
    return unauthenticated("authentication required: " + registry + " denied access" + detail +
                           ": if the repository exists and is private, run `shoal login " + host +
                           "`")
        .because(ErrorReason::kRegistryDeniedAccess, host);
  }
  if (has_phrase(complaint, {" unauthorized: ", "authentication required", "Unauthorized",
                             "invalid username/password"})) {
    const bool sent = !auth.username().empty() || !auth.identity_token().empty();
    return unauthenticated("authentication required: " + registry +
                           (sent ? " rejected the credentials" : " needs credentials") +
                           ": run `shoal login " + host + "`")
        .because(ErrorReason::kRegistryNeedsLogin, host);
  }
  if (has_phrase(complaint, {"manifest unknown", "name unknown", "not known to registry",
                             "blob unknown", " not found", "Not Found", "StatusCode: 404"})) {
    return not_found("not found in " + registry + detail + ": check the name and the tag")
        .because(ErrorReason::kNotInRegistry);
  }
  if (is_broken_connection(complaint) ||
      has_phrase(complaint, {"pinging container registry", "dial tcp", "i/o timeout",
                             "handshake timeout", "timed out", "proxyconnect "})) {
    return unavailable(registry + " is unreachable" + detail).because(broken);
  }
  if (has_phrase(complaint, {"Digest did not match", "does not match"})) {
    return data_loss(registry + " sent a damaged image" + detail);
  }
  return internal_error("the request to " + registry + " failed" + detail);
}

Error outside_subnets_error(const std::string& host, const std::string& other) {
  // Without this, the message would show a password that is part of the address.
  const std::string shown = other.substr(other.rfind('@') + 1);
  return permission_denied(
      format("registry {} refers to {}, which is outside the insecure subnets: use trusted "
             "certificates, or add the registry's name to insecure-registries",
             host, shown.empty() ? "another host" : quote_input(shown)));
}

bool is_transient_registry_error(const Error& error) {
  return error.reason == ErrorReason::kRegistryConnectionBroken;
}

bool is_broken_upload(const Error& error) {
  return error.code == ErrorClass::kUnavailable &&
         !has_phrase(error.message, {"x509: ", "pinging container registry"}) &&
         has_phrase(error.message,
                    {"writing blob", "writing manifest", "to reuse blob", "an upload to registry"});
}

bool is_rate_limit(const Error& error) { return error.reason == ErrorReason::kRegistryRateLimited; }

bool logs_rate_limit(std::string_view line, const std::string& host) {
  const std::string address = "://" + (host == "docker.io" ? "registry-1.docker.io" : host) + "/";
  return has_phrase(line, {"oo many requests to "}) && has_phrase(line, {address});
}

}  // namespace shoal::worker
