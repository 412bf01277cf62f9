#include "containers/images/registry.h"

#include <sys/resource.h>

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>
#include <thread>

#include "base/codec/json.h"
#include "base/codec/text.h"
#include "base/runtime/files.h"
#include "base/runtime/program.h"
#include "base/types/error_reason.h"
#include "containers/images/image_policy.h"
#include "containers/images/insecure_subnets.h"
#include "containers/images/login_guard.h"
#include "containers/images/registry_errors.h"
#include "containers/images/registry_http.h"
#include "containers/images/registry_rules.h"
#include "containers/images/registry_upload.h"
#include "containers/oci/image_limits.h"
#include "model/container/image_name.h"

namespace shoal::worker {
namespace {

// A request for this repository shows whether a registry answers. It need not exist.
constexpr char kProbeRepository[] = "/shoal/login-check";

// Go's runtime prints this prefix when an allocation fails.
constexpr std::string_view kGoCrash = "fatal error: ";

// Returns a file in the format of containers-auth.json(5).
std::string auth_file(const std::string& host, const containers::RegistryAuth& auth) {
  boost::json::object entry;
  entry["auth"] = to_base64(as_bytes(auth.username() + ":" + auth.password()));
  if (!auth.identity_token().empty()) entry["identitytoken"] = auth.identity_token();
  boost::json::object file;
  file["auths"].emplace_object()[host] = std::move(entry);
  return boost::json::serialize(file);
}

// skopeo takes a tag or a digest, but not both.
std::string skopeo_source(const ImageReference& image) {
  return "docker://" + image.repository +
         (image.digest.empty() ? ":" + image.tag : "@" + image.digest);
}

// Returns `access` with the time that is left of a call that began at `start`.
RegistryAccess remaining_access(RegistryAccess access,
                                std::chrono::steady_clock::time_point start) {
  access.timeout -= std::chrono::steady_clock::now() - start;
  return access;
}

// skopeo reads the body of an error without a limit. The stacks of its threads count too, and their
// number grows with the CPUs.
std::string memory_limit_flag() {
  const rlim_t wanted = (1024 + rlim_t{16} * std::thread::hardware_concurrency()) << 20U;
  rlimit own{RLIM_INFINITY, RLIM_INFINITY};
  getrlimit(RLIMIT_DATA, &own);
  return "--data=" + std::to_string(std::min(wanted, own.rlim_cur));
}

}  // namespace

containers::RegistryAuth credentials_for(const std::string& host, const RegistryAccess& access) {
  const bool for_host = access.auth.server().empty() || registry_host(access.auth.server()) == host;
  return for_host ? access.auth : containers::RegistryAuth();
}

bool has_credentials(const containers::RegistryAuth& auth) {
  return !auth.username().empty() || !auth.identity_token().empty();
}

RegistrySettings Registries::settings_for(const std::string& host,
                                          const RegistryAccess& access) const {
  return host == kDockerHub ? mirrors_.without_silent(settings_, access) : settings_;
}

Result<std::string> Registries::skopeo(const std::string& host, std::vector<std::string> arguments,
                                       const RegistryAccess& access,
                                       const std::function<Status()>& guard,
                                       const std::function<bool()>& keep_going) const {
  const auto start = std::chrono::steady_clock::now();
  // If the check cannot be made, skopeo runs without a login. It then gets a public image, or finds
  // out why the registry is unreachable. A read also does so if the login would be passed on.
  const Status checked = guard();
  const bool copy = arguments.front() == "copy";
  const bool push = copy && arguments.back().starts_with("docker://");
  if (!checked && (arguments.front() == "login" ||
                   (push && checked.error().code != ErrorClass::kUnavailable))) {
    return checked.error();
  }
  ProgramOptions options{.inputs = {}, .keep_going = keep_going};
  std::vector<std::string> command = {"prlimit", memory_limit_flag(), "skopeo"};
  // The policy judges where images come from, and a pushed image is already on this host.
  if (push || image_policy_path().empty()) command.emplace_back("--insecure-policy");
  if (!push) {
    // skopeo retries status 429 for half a minute, and says so only in its debug log.
    command.emplace_back("--debug");
  }
  bool exhausted = false;
  options.is_fatal = [&](std::string_view line) {
    exhausted = line.starts_with(kGoCrash) && line.find(" memory") != line.npos;
    return exhausted || (!push && logs_rate_limit(line, host));
  };
  if (access.platform) {
    command.push_back("--override-arch=" + access.platform->architecture);
    const std::string& variant = access.platform->variant;
    if (!variant.empty()) command.push_back("--override-variant=" + variant);
  }
  if (!push && host == kDockerHub && !settings_.registry_mirrors.empty()) {
    command.push_back("--registries-conf=" +
                      options.add_input(mirrors_conf(settings_for(host, access))));
  }
  command.push_back(arguments.front());
  const containers::RegistryAuth auth = credentials_for(host, access);
  const std::string side = push ? "--dest-" : copy ? "--src-" : "--";
  // Only skopeo knows a login that root has stored, so a push with that could not be checked.
  if (!checked || (push && !has_credentials(auth) && host != kDockerHub)) {
    command.push_back(side + "no-creds");
  } else if (has_credentials(auth)) {
    command.push_back("--authfile=" + options.add_input(auth_file(host, auth)));
  }
  const auto run = [&](std::vector<std::string> words, bool verify_tls) {
    // setpriv makes the kernel end skopeo if the daemon is killed.
    words.insert(words.begin(), {"setpriv", "--pdeathsig", "KILL"});
    words.insert(words.end(), command.begin(), command.end());
    if (!verify_tls) words.push_back(side + "tls-verify=false");
    words.insert(words.end(), arguments.begin() + 1, arguments.end());
    return run_program(words, remaining_access(access, start).timeout, access.stop, options);
  };
  auto output = access.insecure || is_insecure_registry(settings_, host)
                    ? run({}, false)
                    : run_within_subnets(settings_, host, run);
  if (output) return output;
  if (exhausted) {
    return resource_exhausted("skopeo ran out of memory, probably because an answer of registry " +
                              host + " is too large");
  }
  const Error& error = output.error();
  if (error.code == ErrorClass::kDeadlineExceeded) {
    return unavailable("registry " + host + " is unreachable (it did not answer in time)");
  }
  if (error.code != ErrorClass::kInternal) return error;
  if (error.message.find("failed to execute skopeo") != std::string::npos) {
    return unimplemented("skopeo is not installed: `apt-get install skopeo`");
  }
  // The message starts with the program's name.
  Error cause = registry_error(error.message.substr(error.message.find(' ') + 1), host, auth);
  const bool may_need_login =
      cause.code == ErrorClass::kUnauthenticated || cause.code == ErrorClass::kNotFound;
  if (!checked && may_need_login) return checked.error();
  return cause;
}

Status Registries::check_login(const std::string& server, const RegistryAccess& access) const {
  const auto start = std::chrono::steady_clock::now();
  const std::string host = registry_host(server);
  const auto probe = parse_image_reference(host + kProbeRepository);
  if (!probe || probe->registry != host) {
    return invalid_argument("invalid registry: expected HOST[:PORT], such as example.com:5000");
  }
  RegistryAccess login = access;
  login.auth.clear_server();
  const bool by_token = !login.auth.identity_token().empty();
  if (!by_token && (login.auth.username().empty() || login.auth.password().empty())) {
    return invalid_argument("a login needs a user name and a password");
  }
  // With valid credentials in its file, `skopeo login` only checks them. It cannot check a token.
  const auto guard = [&] { return check_read_keeps_login(settings_, *probe, login); };
  if (!by_token && skopeo(host, {"login", host}, login, guard)) return ok_status();
  const Error rejected =
      unauthenticated("registry " + host + " rejected the credentials: " +
                      (by_token ? "log in again" : "incorrect username or password"));
  // `skopeo login` does not name a host that it cannot reach, so it cannot be confined to subnets.
  if (!login.insecure && !is_insecure_registry(settings_, host) && host != kDockerHub &&
      !host_reroutes_registry(host) && !subnet_cover(settings_, host).inside.empty()) {
    const auto answer = RegistryHttp(settings_, *probe, login)
                            .probe({}, remaining_access(login, start).timeout, login.stop);
    if (!answer && answer.error().code == ErrorClass::kPermissionDenied) return answer.error();
    if (answer && answer->status == kHttpOk) return ok_status();
    if (answer && answer->status == kHttpUnauthorized) return rejected;
  }
  // `skopeo login` does not say why it failed.
  const auto answer = manifest(probe->repository, remaining_access(login, start));
  if (!answer && answer.error().code != ErrorClass::kNotFound) {
    const Error& error = answer.error();
    if (error.code != ErrorClass::kUnauthenticated) return error;
    // A valid token is denied access to a repository that is not its owner's.
    if (by_token && error.reason == ErrorReason::kRegistryDeniedAccess) return ok_status();
  } else if (by_token) {
    return ok_status();
  }
  return rejected;
}

Result<std::string> Registries::manifest(const std::string& reference,
                                         const RegistryAccess& access) const {
  const ImageReference image = SHOAL_TRY(parse_image_reference(reference));
  const auto guard = [&] { return check_read_keeps_login(settings_, image, access); };
  std::string text =
      SHOAL_TRY(skopeo(image.registry, {"inspect", "--raw", skopeo_source(image)}, access, guard));
  if (image.digest.empty() || digest_of(text) == image.digest) return text;
  return data_loss("registry " + image.registry + " sent a manifest that does not match " +
                   image.digest);
}

Result<std::string> Registries::config(const std::string& reference, const std::string& id,
                                       const RegistryAccess& access) const {
  const ImageReference image = SHOAL_TRY(parse_image_reference(reference));
  return skopeo(image.registry, {"inspect", "--config", "--raw", skopeo_source(image)}, access,
                [&] { return check_read_keeps_login(settings_, image, access, {id}); });
}

Status Registries::download(const ImageDownload& image, const RegistryAccess& access,
                            const std::function<bool()>& keep_going) const {
  const ImageReference name = SHOAL_TRY(parse_image_reference(image.reference));
  // The format and the layers must stay as they are, or the digests would change. skopeo 1.4 lacks
  // --preserve-digests. Signatures are verified, but the layout cannot store them.
  std::vector<std::string> arguments = {
      "copy",
      "--quiet",
      image.manifest_type == kManifestType ? "--format=oci" : "--format=v2s2",
      "--dest-oci-accept-uncompressed-layers",
      "--remove-signatures",
      "--dest-shared-blob-dir=" + image.directory + "/blobs",
      skopeo_source(name),
      "oci:" + image.directory + "/layout:image"};
  if (!image.check_policy) arguments.insert(arguments.begin() + 1, "--insecure-policy");
  const auto guard = [&] {
    return check_read_keeps_login(settings_, name, access, image.sample_blobs);
  };
  SHOAL_TRY(skopeo(name.registry, std::move(arguments), access, guard, keep_going));
  return ok_status();
}

Result<std::string> Registries::upload(const std::string& directory, const std::string& reference,
                                       const RegistryAccess& access) const {
  const ImageReference image = SHOAL_TRY(parse_image_reference(reference));
  const std::string digest_file = directory + "/pushed";
  const std::vector<std::string> arguments = {"copy", "--quiet", "--digestfile=" + digest_file,
                                              "dir:" + directory, skopeo_source(image)};
  const auto pusher = [&]() -> Result<Pusher> {
    if (!has_credentials(credentials_for(image.registry, access))) return Pusher::kSkopeo;
    if (host_reroutes_registry(image.registry)) {
      // Only skopeo knows whether the registry is blocked, and the check must not upload to one.
      const auto listed = skopeo(image.registry, {"list-tags", "docker://" + image.repository},
                                 access, [] { return Status(unavailable("no login is needed")); });
      if (!listed && listed.error().code == ErrorClass::kPermissionDenied) return listed.error();
    }
    const std::string text = SHOAL_TRY(read_file(directory + "/manifest.json"));
    const std::string id = SHOAL_TRY(parse_image_manifest(text)).config.digest;
    return check_push_keeps_login(settings_, image, access, id,
                                  directory + "/" + id.substr(id.find(':') + 1));
  }();
  if (pusher && *pusher == Pusher::kCurl) {
    RegistryAccess own = access;
    own.insecure = own.insecure || host_declares_insecure(image.registry);
    return upload_with_curl(settings_, image, own, directory);
  }
  const auto guard = [&] { return pusher ? ok_status() : Status(pusher.error()); };
  const Result<std::string> pushed = skopeo(image.registry, arguments, access, guard);
  if (pushed) return read_file(digest_file);
  // The registry needs a host outside the insecure subnets, whose certificate curl can verify.
  const bool needs_curl = pusher && pushed.error().code == ErrorClass::kPermissionDenied &&
                          !host_reroutes_registry(image.registry);
  return needs_curl ? upload_with_curl(settings_, image, access, directory) : pushed;
}

Result<std::vector<std::string>> Registries::tags(const std::string& reference,
                                                  const RegistryAccess& access) const {
  const ImageReference image = SHOAL_TRY(parse_image_reference(reference));
  const auto guard = [&] { return check_read_keeps_login(settings_, image, access); };
  const std::string text = SHOAL_TRY(
      skopeo(image.registry, {"list-tags", "docker://" + image.repository}, access, guard));
  if (text.size() >= kMaxImageDocumentBytes) {
    return resource_exhausted("the list of tags is too large (the limit is 4 MiB): name one tag");
  }
  const auto list = parse_json(text);
  const boost::json::value* const found =
      list && list->is_object() ? find_json(list->get_object(), "Tags") : nullptr;
  std::vector<std::string> tags;
  if (found != nullptr && found->is_array()) {
    for (const boost::json::value& tag : found->get_array()) {
      if (tag.is_string()) tags.emplace_back(tag.get_string());
    }
  }
  if (!tags.empty()) return tags;
  return not_found("not found in registry " + image.registry + ": the repository has no tags");
}

}  // namespace shoal::worker
