#include "containers/images/login_guard.h"

#include <algorithm>

#include "base/types/error_reason.h"
#include "containers/images/helper_login.h"
#include "containers/images/registry_http.h"
#include "model/quote.h"

namespace shoal::worker {
namespace {

constexpr std::chrono::seconds kMaxPingTime{15};  // as in Docker

RegistryAccess with_hosts_rules(RegistryAccess access, const std::string& host) {
  access.insecure = access.insecure || host_declares_insecure(host);
  return access;
}

class LoginGuard {
 public:
  LoginGuard(const RegistrySettings& settings, const ImageReference& image,
             const RegistryAccess& access)
      : settings_(settings),
        image_(image),
        access_(access),
        http_(settings, image, with_hosts_rules(access, image.registry)) {}

  Status check_challenge() const {
    // registries.conf may declare the registry insecure, and this request has no credentials.
    RegistryAccess lenient = access_;
    lenient.insecure = lenient.insecure || host_configures_registry(image_.registry);
    const Result<std::string> other =
        RegistryHttp(settings_, image_, lenient).foreign_challenger(time_left(), access_.stop);
    if (!other) return unchecked(other.error().message);
    if (other->empty()) return ok_status();
    return refusal("redirects to " + quote_input(*other) + ", which asks for a login",
                   "if you trust that host, use its name instead");
  }

  // skopeo passes a password or a token on to a subdomain, but to no other host.
  Status check_redirect(const RegistryRequest& request) {
    const RegistryAnswer answer = SHOAL_TRY(send(request));
    const auto name_of = [](const std::string& host) { return host.substr(0, host.rfind(':')); };
    if (!name_of(answer.other_host).ends_with("." + name_of(image_.registry))) return ok_status();
    return refusal("redirects to " + quote_input(answer.other_host),
                   "make the registry serve its files itself, or from another domain");
  }

  // Returns false if the registry refuses. It then refuses skopeo too, whose error names the cause.
  Result<bool> check_upload(const std::string& digest, const std::string& file) {
    std::string url = SHOAL_TRY(upload_step({.path = "blobs/uploads/", .method = "POST"}));
    if (url.empty()) return false;
    url = SHOAL_TRY(upload_step({.path = "", .method = "PATCH", .url = url, .upload = file}));
    if (url.empty()) return false;
    url.append(url.find('?') == std::string::npos ? "?" : "&").append("digest=").append(digest);
    SHOAL_TRY(send({.path = "", .method = "PUT", .url = url}));
    return true;
  }

 private:
  // Returns the address of the upload's next step, or an empty string if the registry refuses.
  Result<std::string> upload_step(const RegistryRequest& request) {
    RegistryAnswer answer = SHOAL_TRY(send(request));
    if (answer.other_host.empty()) return answer.headers["location"];
    return refusal(
        "names " + quote_input(answer.other_host) + " for uploads",
        "make the registry name its own address and scheme, as `http.relativeurls: "
        "true` does in Docker's registry, or push the result of `shoal save` with Docker");
  }

  Result<RegistryAnswer> send(const RegistryRequest& request) {
    Result<RegistryAnswer> answer = http_.probe(request, time_left(), access_.stop);
    // The registry has begun to send a large blob itself.
    if (!answer && answer.error().code == ErrorClass::kResourceExhausted) return RegistryAnswer();
    if (!answer && answer.error().code == ErrorClass::kPermissionDenied) return answer;
    if (!answer) return unchecked(answer.error().message);
    // Status 429 ends a pull, but skopeo would repeat a step of an upload.
    const bool is_repeated = answer->status == kHttpTooManyRequests && !request.method.empty();
    if (answer->status < kHttpServerError && !is_repeated) return answer;
    return unchecked("the answer has status " + std::to_string(answer->status));
  }

  Duration time_left() const {
    return std::min<Duration>(deadline_ - std::chrono::steady_clock::now(), kMaxPingTime);
  }

  Error refusal(const std::string& fact, const std::string& remedy) const {
    return permission_denied("registry " + image_.registry + " " + fact +
                             ", but a login is sent only to its own registry: " + remedy);
  }

  Error unchecked(const std::string& cause) const {
    return unavailable(
               "the login was not sent to registry " + image_.registry +
               ", because the check for a redirect to another host failed (" + cause +
               "): try again" +
               (host_configures_registry(image_.registry)
                    ? ", or repeat the registry's settings from registries.conf in shoald.toml"
                    : ""))
        .because(ErrorReason::kRegistryConnectionBroken);
  }

  const RegistrySettings& settings_;
  const ImageReference& image_;
  const RegistryAccess& access_;
  const std::chrono::steady_clock::time_point deadline_ =
      std::chrono::steady_clock::now() + access_.timeout;
  RegistryHttp http_;
};

}  // namespace

Status check_read_keeps_login(const RegistrySettings& settings, const ImageReference& image,
                              const RegistryAccess& access, const std::vector<std::string>& blobs) {
  const std::string& host = image.registry;
  // A host that uses mirrors or blocks the registry may be unable or forbidden to reach it.
  if (host == kDockerHub || host_reroutes_registry(host)) return ok_status();
  RegistryAccess checked = access;
  checked.auth = credentials_for(host, access);
  if (!has_credentials(checked.auth)) {
    checked.auth = SHOAL_TRY(helper_login(image, access.timeout, access.stop));
  }
  const bool is_known = has_credentials(checked.auth);
  if (!is_known && !host_has_login(host)) return ok_status();
  LoginGuard guard(settings, image, checked);
  SHOAL_TRY(guard.check_challenge());
  if (!is_known && host_login(image.repository).empty()) return ok_status();
  const std::string& manifest = image.digest.empty() ? image.tag : image.digest;
  SHOAL_TRY(guard.check_redirect({.path = "manifests/" + manifest, .head = true}));
  for (const std::string& blob : blobs) SHOAL_TRY(guard.check_redirect({.path = "blobs/" + blob}));
  return ok_status();
}

Result<Pusher> check_push_keeps_login(const RegistrySettings& settings, const ImageReference& image,
                                      const RegistryAccess& access, const std::string& digest,
                                      const std::string& file) {
  if (image.registry == kDockerHub) return Pusher::kSkopeo;
  LoginGuard guard(settings, image, access);
  SHOAL_TRY(guard.check_challenge());
  if (!SHOAL_TRY(guard.check_upload(digest, file))) return Pusher::kSkopeo;
  const Status kept = guard.check_redirect({.path = "blobs/" + digest, .head = true});
  if (kept) return Pusher::kSkopeo;
  if (kept.error().code == ErrorClass::kPermissionDenied) return Pusher::kCurl;
  return kept.error();
}

}  // namespace shoal::worker
