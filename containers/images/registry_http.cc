#include "containers/images/registry_http.h"

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <cstdlib>
#include <filesystem>
#include <span>

#include "base/codec/json.h"
#include "base/codec/text.h"
#include "base/runtime/files.h"
#include "base/runtime/program.h"
#include "base/types/number.h"
#include "base/types/strings.h"
#include "containers/images/insecure_subnets.h"
#include "containers/images/registry_errors.h"
#include "containers/images/registry_retry.h"
#include "containers/oci/image_limits.h"

namespace shoal::worker {
namespace {

constexpr int kMaxRegistryRedirects = 10;  // as in Go
constexpr size_t kMaxHeaderBytes = 64U << 10;
constexpr size_t kMaxTokenBytes = 64U << 10;
// The waits for one layer stay below the two minutes after which a pull counts as stalled.
constexpr unsigned kMaxRetryAfterSeconds = 30;
constexpr int kMaxRateLimitWaits = 3;
constexpr char kAcceptManifests[] =
    "Accept: application/vnd.oci.image.index.v1+json, application/vnd.oci.image.manifest.v1+json, "
    "application/vnd.docker.distribution.manifest.list.v2+json, "
    "application/vnd.docker.distribution.manifest.v2+json, */*";

// Returns a line of curl's configuration file. A server's text cannot start another line.
std::string curl_option(std::string_view name, std::string_view value) {
  std::string line = std::string(name) + " = \"";
  for (const char c : value) {
    if (c == '"' || c == '\\') line += '\\';
    line += static_cast<unsigned char>(c) < ' ' ? ' ' : c;
  }
  return line + "\"\n";
}

// Returns SCHEME://HOST[:PORT].
std::string url_origin(const std::string& url) {
  return url.substr(0, url.find_first_of("/?#", url.find("://") + 3));
}

// Returns HOST[:PORT] in lower case, without the scheme's default port.
std::string url_host(const std::string& url) {
  std::string host = to_lowercase(url_origin(url).substr(url.find("://") + 3));
  if (host.ends_with(url.starts_with("https://") ? ":443" : ":80")) host.erase(host.rfind(':'));
  return host;
}

// Resolves the Location of the answer to a request for `url`.
std::string absolute_location(const std::string& url, const std::string& location) {
  if (location.starts_with("//")) return url.substr(0, url.find("//")) + location;
  if (location.starts_with('/')) return url_origin(url) + location;
  if (location.find(':') < location.find_first_of("/?")) return location;
  const std::string path = url.substr(0, url.find('?'));
  return (location.starts_with('?') ? path : path.substr(0, path.rfind('/') + 1)) + location;
}

std::string upload_options(const RegistryRequest& request) {
  if (request.method.empty()) return "";
  return curl_option("request", request.method) + curl_option("header", "Expect:") +
         curl_option("header", "Content-Type: " + request.upload_type) +
         (request.upload.empty() ? curl_option("data-binary", "")
                                 : curl_option("upload-file", request.upload));
}

// Consumes a quoted string, or the text up to the next comma or space.
std::string take_challenge_value(std::string_view& rest) {
  const bool quoted = rest.starts_with('"');
  const std::string_view ends = quoted ? "\"" : ", \t";
  std::string value;
  size_t at = quoted ? 1 : 0;
  for (; at < rest.size() && !ends.contains(rest[at]); ++at) {
    if (quoted && rest[at] == '\\' && at + 1 < rest.size()) ++at;
    value += rest[at];
  }
  rest.remove_prefix(std::min(rest.size(), at + 1));
  return value;
}

// `pointer` is a JSON Pointer (RFC 6901).
std::string string_in_body(const RegistryAnswer& answer, std::string_view pointer) {
  const auto document = parse_json(answer.body);
  boost::json::error_code error;
  const boost::json::value* value = document ? document->find_pointer(pointer, error) : nullptr;
  return value != nullptr && value->is_string() ? std::string(value->get_string()) : "";
}

bool serves(const RegistryAnswer& answer, const RegistryRequest& request) {
  return answer.status == kHttpOk || (answer.status == kHttpPartialContent && request.offset > 0);
}

// Waits as long as a Retry-After header asks. Returns false if that is too long, or is no number.
bool wait_as_asked(const std::string& retry_after, const std::stop_token& stop) {
  const auto seconds = parse_number<unsigned>(retry_after);
  if (!seconds || *seconds > kMaxRetryAfterSeconds) return false;
  pause_before_retry(std::chrono::seconds(*seconds), stop);
  return !stop.stop_requested();
}

Error oversized_answer() {
  return resource_exhausted(
      "the registry's answer is too large: the limits are 64 KiB for the headers or a token, and 4 "
      "MiB for a manifest or a configuration");
}

}  // namespace

Result<RegistryAnswer> parse_registry_answer(const std::string& text) {
  const size_t end = text.find("\r\n\r\n");
  if (!text.starts_with("HTTP/") || end == text.npos) return unavailable("the answer is not HTTP");
  if (end > kMaxHeaderBytes || text.size() - end - 4 > kMaxImageDocumentBytes)
    return oversized_answer();
  RegistryAnswer answer;
  answer.body = text.substr(end + 4);
  const std::vector<std::string_view> lines = split(std::string_view(text).substr(0, end), '\n');
  const std::vector<std::string_view> words = split_words(lines[0]);
  const auto status = words.size() > 1 ? leading_number<int>(words[1]) : std::nullopt;
  if (!status) return answer;
  answer.status = *status;
  for (const std::string_view line : std::span(lines).subspan(1)) {
    const size_t colon = line.find(':');
    const std::string_view given = trim(line.substr(colon + 1), " \t\r");
    if (colon == line.npos || given.empty()) continue;
    std::string& value = answer.headers[to_lowercase(line.substr(0, colon))];
    if (!value.empty()) value += ", ";
    value += given;
  }
  return answer;
}

std::optional<TokenService> find_token_service(std::string_view challenges) {
  std::optional<TokenService> found;
  const auto skip = [&challenges](std::string_view characters) {
    challenges.remove_prefix(std::min(challenges.size(), challenges.find_first_not_of(characters)));
  };
  for (skip(", \t"); !challenges.empty(); skip(", \t")) {
    const std::string word = to_lowercase(challenges.substr(0, challenges.find_first_of("=, \t")));
    challenges.remove_prefix(word.size());
    skip(" \t");
    if (!challenges.starts_with('=')) {  // The word is the scheme of the next challenge.
      if (found) break;
      if (word == "bearer") found.emplace();
      continue;
    }
    skip("= \t");
    const std::string value = take_challenge_value(challenges);
    if (found && word == "realm") found->realm = value;
    if (found && word == "service") found->service = value;
  }
  return found;
}

// One request to one endpoint, with its authentication and its redirects.
class RegistryHttp::Call {
 public:
  Call(Endpoint& endpoint, std::chrono::steady_clock::time_point deadline,
       const std::stop_token& stop, bool is_probe = false)
      : endpoint_(endpoint), deadline_(deadline), stop_(stop), is_probe_(is_probe) {}

  // Does not answer a challenge.
  Result<RegistryAnswer> send(const RegistryRequest& request) {
    const bool first = endpoint_.scheme.empty();
    if (first) endpoint_.scheme = "https://";
    auto answer = follow(request);
    if (answer || !first || !(endpoint_.insecure || endpoint_.subnets) ||
        answer.error().code == ErrorClass::kResourceExhausted) {
      return answer;
    }
    endpoint_.scheme = "http://";
    answer = follow(request);
    if (answer || !endpoint_.has_outside_address) return answer;
    // The name's other addresses may serve it with a trusted certificate.
    Endpoint verified = endpoint_;
    verified.subnets.reset();
    verified.scheme = "https://";
    auto other = Call(verified, deadline_, stop_, is_probe_).follow(request);
    if (!other) return answer;
    endpoint_ = std::move(verified);
    return other;
  }

  Result<RegistryAnswer> run(const RegistryRequest& request) {
    auto answer = send(request);
    if (!answer || answer->status != kHttpUnauthorized || !answer->other_host.empty()) {
      return answer;
    }
    // This also renews a token that has expired.
    const auto issuer = find_token_service(answer->headers["www-authenticate"]);
    if (!issuer) {
      if (endpoint_.auth.username().empty()) return answer;
      endpoint_.authorization = basic_authorization();
      return follow(request);
    }
    answer = request_token(*issuer, request);
    if (!answer || answer->status != kHttpOk) return answer;
    std::string token = string_in_body(*answer, "/token");
    if (token.empty()) token = string_in_body(*answer, "/access_token");
    if (token.size() > kMaxTokenBytes) return oversized_answer();
    endpoint_.authorization = "Bearer " + token;
    return follow(request);
  }

 private:
  std::string basic_authorization() const {
    const containers::RegistryAuth& auth = endpoint_.auth;
    return "Basic " + to_base64(as_bytes(auth.username() + ":" + auth.password()));
  }

  Result<RegistryAnswer> request_token(const TokenService& issuer,
                                       const RegistryRequest& request) const {
    const containers::RegistryAuth& auth = endpoint_.auth;
    std::vector<std::string> fields;
    if (!request.path.empty() || !request.url.empty()) {
      fields.push_back("scope=repository:" + endpoint_.repository +
                       (request.method.empty() ? ":pull" : ":pull,push"));
    }
    if (!issuer.service.empty()) fields.push_back("service=" + issuer.service);
    std::string config;
    if (!auth.identity_token().empty()) {
      fields.insert(fields.end(), {"grant_type=refresh_token", "client_id=shoal",
                                   "refresh_token=" + auth.identity_token()});
    } else if (!auth.username().empty()) {
      fields.push_back("account=" + auth.username());
      config = "get\n" + curl_option("header", "Authorization: " + basic_authorization());
    } else {
      config = "get\n";
    }
    for (const std::string& field : fields) config += curl_option("data-urlencode", field);
    return curl(issuer.realm, config, {});
  }

  // curl could follow redirects, but each host has its own proxy rule.
  Result<RegistryAnswer> follow(const RegistryRequest& request) const {
    const std::string origin =
        endpoint_.scheme + (endpoint_.host == kDockerHub ? "registry-1.docker.io" : endpoint_.host);
    std::string url = origin + "/v2/";
    if (!request.path.empty()) url += endpoint_.repository + "/" + request.path;
    if (!request.url.empty()) url = request.url;
    const auto is_own = [&] {
      return url.starts_with(endpoint_.scheme) && url_host(url) == url_host(origin);
    };
    for (int redirects = 0;; ++redirects) {
      std::string config = curl_option("header", kAcceptManifests) + upload_options(request);
      if (is_own() && !endpoint_.authorization.empty()) {
        config += curl_option("header", "Authorization: " + endpoint_.authorization);
      }
      RegistryAnswer answer = SHOAL_TRY(curl(url, config, request));
      if (!is_own()) answer.other_host = url_host(url);
      std::string& location = answer.headers["location"];
      if (location.empty()) return answer;
      url = location = absolute_location(url, location);
      if (!url.starts_with("https://") && !url.starts_with("http://")) {
        return unavailable("the registry refers to an address that is not HTTPS");
      }
      if (is_probe_ && !is_own()) {
        answer.other_host = url_host(url);
        return answer;
      }
      if (answer.status / 100 != 3 || redirects == kMaxRegistryRedirects) return answer;
    }
  }

  // Returns the options that say where curl connects, and whether it verifies the server.
  Result<std::string> connection_options(const std::string& url) const {
    const bool https = url.starts_with("https://");
    const bool http = url.starts_with("http://");
    const std::string target = curl_option("url", url) + curl_option("noproxy", "");
    if (endpoint_.subnets && (https || http)) {
      const SubnetCover cover = subnet_cover(*endpoint_.subnets, url_host(url));
      if (!cover.inside.empty()) {
        const std::string entry = cover.curl_entry(https);
        return target + curl_option("proxy", "") + "insecure\n" +
               (entry.empty() ? "" : curl_option("resolve", entry));
      }
      if (http) return outside_subnets_error(endpoint_.host, url_host(url));
    }
    if (!https && !(endpoint_.insecure && http)) {
      return unavailable("the registry refers to an address that is not HTTPS");
    }
    const std::string proxy = host_proxy(url_origin(url).substr(url.find("://") + 3), https);
    return target + curl_option("proxy", proxy) + (endpoint_.insecure ? "insecure\n" : "");
  }

  Result<RegistryAnswer> curl(const std::string& url, std::string config,
                              const RegistryRequest& request) const {
    ProgramOptions options;
    config += SHOAL_TRY(connection_options(url));
    config += "silent\nshow-error\ngloboff\nsuppress-connect-headers\nconnect-timeout = 10\n";
    config += request.head ? "head\n" : curl_option("dump-header", "-");
    if (!request.upload.empty()) {
      config += "speed-limit = 1\nspeed-time = 120\n";
    } else if (request.file.empty()) {
      config += "max-time = 20\n";
    } else {
      config += curl_option("output", request.file);
      // curl opens the file only for the first byte, so the body of a redirect could stay in it.
      SHOAL_TRY(write_file_atomic(request.file, "", 0600, Outlives::kProcess));
    }
    if (request.offset > 0) config += curl_option("range", std::to_string(request.offset) + "-");
    std::string printed;
    const auto fits = [&printed] {
      return printed.size() <= kMaxHeaderBytes + kMaxImageDocumentBytes;
    };
    // curl writes to standard error only when it fails.
    options.on_output = [&printed](std::string_view chunk) { printed += chunk; };
    options.keep_going = [&request, &fits] {
      if (!fits()) return false;
      std::error_code absent;
      const uintmax_t size = std::filesystem::file_size(request.file, absent);
      // The file may also hold the body of a redirect or of an error.
      return absent || size <= static_cast<uintmax_t>(request.file_bytes) + (1U << 20);
    };
    const RegistryCertificates& certificates = endpoint_.certificates;
    if (!certificates.authorities.empty()) {
      config += curl_option("cacert", options.add_input(certificates.authorities));
    }
    if (!certificates.client_certificate_path.empty()) {
      // An unescaped colon would start a password.
      std::string path;
      for (const char c : certificates.client_certificate_path) {
        path += c == ':' ? "\\:" : std::string(1, c);
      }
      config += curl_option("cert", path) + curl_option("key", certificates.client_key_path);
    }
    const std::string file = options.add_input(std::move(config));
    const auto ran =
        run_program({"setpriv", "--pdeathsig", "KILL", "curl", "--disable", "--config", file},
                    deadline_ - std::chrono::steady_clock::now(), stop_, options);
    if (!fits()) return oversized_answer();
    Result<RegistryAnswer> answer = parse_registry_answer(printed);
    const bool has_part = !request.file.empty() && answer && serves(*answer, request);
    if (!ran && !has_part) return ran.error();
    return answer;
  }

  Endpoint& endpoint_;
  const std::chrono::steady_clock::time_point deadline_;
  const std::stop_token& stop_;
  const bool is_probe_;
};

RegistryHttp::RegistryHttp(const RegistrySettings& settings, const ImageReference& image,
                           const RegistryAccess& access) {
  const std::string repository = image.repository.substr(image.registry.size() + 1);
  for (const std::string& url : settings.registry_mirrors) {
    if (image.registry != kDockerHub) break;
    // A mirror's path is a namespace, as skopeo takes it.
    std::string path = url.substr(url_origin(url).size());
    if (!path.ends_with('/')) path += '/';
    const std::string host = registry_host(url);
    endpoints_.push_back({host, path.substr(1) + repository, url.starts_with("http://")});
  }
  containers::RegistryAuth auth = credentials_for(image.registry, access);
  // skopeo would use root's login too, but would pass it on in a redirect.
  if (!has_credentials(auth) && image.registry != kDockerHub) {
    const std::string login = host_login(image.repository);
    if (const size_t colon = login.find(':'); colon != login.npos) {
      auth.set_username(login.substr(0, colon));
      auth.set_password(login.substr(colon + 1));
    }
  }
  endpoints_.push_back({image.registry, repository, false, std::move(auth)});
  for (Endpoint& endpoint : endpoints_) {
    endpoint.insecure =
        endpoint.insecure || access.insecure || is_insecure_registry(settings, endpoint.host);
    endpoint.certificates = host_certificates(endpoint.host);
    if (endpoint.insecure || endpoint.host == kDockerHub) continue;
    const SubnetCover cover = subnet_cover(settings, endpoint.host);
    if (cover.inside.empty()) continue;
    endpoint.subnets = settings;
    endpoint.has_outside_address = cover.has_outside;
  }
}

bool RegistryHttp::answers(Duration timeout, const std::stop_token& stop) {
  return Call(endpoints_.front(), std::chrono::steady_clock::now() + timeout, stop).send({}).ok();
}

bool RegistryHttp::is_up(Duration timeout, const std::stop_token& stop) {
  const auto answer =
      Call(endpoints_.front(), std::chrono::steady_clock::now() + timeout, stop).send({});
  return answer && answer->status < kHttpServerError;
}

Result<RegistryAnswer> RegistryHttp::probe(const RegistryRequest& request, Duration timeout,
                                           const std::stop_token& stop) {
  return Call(endpoints_.back(), std::chrono::steady_clock::now() + timeout, stop, true)
      .run(request);
}

Result<std::string> RegistryHttp::foreign_challenger(Duration timeout,
                                                     const std::stop_token& stop) {
  Endpoint endpoint = endpoints_.back();
  endpoint.authorization.clear();
  const auto answer = Call(endpoint, std::chrono::steady_clock::now() + timeout, stop).send({});
  if (!answer) return answer.error();
  if (answer->status != kHttpOk && answer->status != kHttpUnauthorized) {
    return unavailable("the answer has status " + std::to_string(answer->status));
  }
  if (!answer->headers.contains("www-authenticate")) return std::string();
  const std::string domain = "." + url_host(endpoint.scheme + endpoint.host);
  return ("." + answer->other_host).ends_with(domain) ? std::string() : answer->other_host;
}

Result<RegistryAnswer> RegistryHttp::fetch(const RegistryRequest& request, Duration timeout,
                                           const std::stop_token& stop) {
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  for (int waits = 0;;) {
    Endpoint& endpoint = endpoints_.front();
    auto answer = Call(endpoint, deadline, stop).run(request);
    if (answer && serves(*answer, request)) return answer;
    if (endpoints_.size() > 1) {
      endpoints_.erase(endpoints_.begin());
      continue;
    }
    if (!answer) return answer;
    if (answer->status != kHttpTooManyRequests) {
      return unavailable("the answer has status " + std::to_string(answer->status));
    }
    const bool may_wait = !request.file.empty() && ++waits <= kMaxRateLimitWaits;
    if (may_wait && wait_as_asked(answer->headers["retry-after"], stop)) continue;
    const std::string message = string_in_body(*answer, "/errors/0/message").substr(0, 300);
    return registry_error("toomanyrequests: " + (message.empty() ? "status 429" : message),
                          endpoint.host, endpoint.auth);
  }
}

}  // namespace shoal::worker
