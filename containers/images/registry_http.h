// RegistryHttp talks to one repository with curl, by the OCI distribution specification and
// Docker's token authentication. skopeo can neither send a HEAD request nor download a blob without
// fetching its manifest again, and Docker Hub meters every GET of a manifest.
//
// It tries the mirrors and then the registry, and stays with the first that serves a request.
// Credentials reach curl in an in-memory file. They go only to the registry and its token service,
// and over plain HTTP only if the registry is insecure, or the address is (insecure_subnets.h).
// Only the registry can name that service: the challenge of a host to which it redirects is not
// answered.
//
// Thread rule: one thread that may block. A copy is independent, and keeps the token.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "containers/images/registry.h"
#include "containers/images/registry_rules.h"
#include "model/container/image_name.h"

namespace shoal::worker {

inline constexpr int kHttpOk = 200;
inline constexpr int kHttpPartialContent = 206;
inline constexpr int kHttpUnauthorized = 401;
inline constexpr int kHttpTooManyRequests = 429;
inline constexpr int kHttpServerError = 500;

struct RegistryRequest {
  std::string path;  // below the repository, such as "manifests/latest"; empty for /v2/
  bool head = false;
  // If set, the body goes into this file, and the request ends if the file exceeds `file_bytes`.
  std::string file{};
  int64_t file_bytes = 0;
  int64_t offset = 0;  // The body should begin there. If it does, the answer has status 206.
  // For a step of an upload:
  std::string method{};
  std::string url{};     // replaces `path`
  std::string upload{};  // a file with the body
  std::string upload_type = "application/octet-stream";
};

struct RegistryAnswer {
  int status = 0;
  std::map<std::string, std::string> headers;  // by lower-case name
  std::string body;                            // at most 4 MiB
  // After a redirect to another origin, this is the HOST[:PORT] that answered.
  std::string other_host{};
};

// Splits what `curl --dump-header -` prints. Fails with kUnavailable, or with kResourceExhausted
// if the answer exceeds a limit.
Result<RegistryAnswer> parse_registry_answer(const std::string& text);

struct TokenService {
  std::string realm;  // its URL
  std::string service;
};
// Finds the Bearer challenge among those of a WWW-Authenticate header (RFC 9110, section 11.6.1).
std::optional<TokenService> find_token_service(std::string_view challenges);

class RegistryHttp {
 public:
  RegistryHttp(const RegistrySettings& settings, const ImageReference& image,
               const RegistryAccess& access);

  // Returns an answer with status 200 or 206. A request for a file waits for a short Retry-After,
  // and also succeeds if the body was cut off. The registry's status 429 has the reason
  // kRegistryRateLimited, and too large an answer is kResourceExhausted. Other errors only say that
  // this way has failed: skopeo finds their cause.
  Result<RegistryAnswer> fetch(const RegistryRequest& request, Duration timeout,
                               const std::stop_token& stop);

  // Returns whether the first mirror, or else the registry, gives any answer for /v2/.
  bool answers(Duration timeout, const std::stop_token& stop);
  // Is stricter: the answer must not be a server's error.
  bool is_up(Duration timeout, const std::stop_token& stop);
  // Returns the registry's own answer, with any status and an absolute Location. If that has
  // another origin, `other_host` names it, and it gets no request.
  Result<RegistryAnswer> probe(const RegistryRequest& request, Duration timeout,
                               const std::stop_token& stop);
  // Requests /v2/ without credentials. Returns the HOST[:PORT] outside the registry's domain that
  // asks for them after a redirect, or else an empty string. Fails if the answer shows neither.
  Result<std::string> foreign_challenger(Duration timeout, const std::stop_token& stop);

 private:
  struct Endpoint {
    std::string host;
    std::string repository;
    bool insecure = false;
    containers::RegistryAuth auth{};
    RegistryCertificates certificates{};
    std::string scheme{};         // empty until the endpoint has answered
    std::string authorization{};  // the value of that header
    // This is set if only a subnet makes the endpoint insecure, so each request needs a check.
    std::optional<RegistrySettings> subnets{};
    bool has_outside_address = false;
  };
  class Call;

  std::vector<Endpoint> endpoints_;  // the registry itself is the last
};

}  // namespace shoal::worker
