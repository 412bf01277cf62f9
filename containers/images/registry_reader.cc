#include "containers/images/registry_reader.h"

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <fstream>
#include <future>
#include <utility>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/runtime/thread_start.h"
#include "base/types/number.h"
#include "containers/images/image_policy.h"
#include "containers/images/registry_errors.h"
#include "containers/oci/image_limits.h"
#include "containers/oci/image_platform.h"

namespace shoal::worker {
namespace {

// This is the default of Docker's max-concurrent-downloads.
constexpr size_t kConcurrentDownloads = 3;
constexpr std::chrono::milliseconds kDownloadPollTime{200};
// This lets 10 GB through a proxy that ends each response after 10 MB.
constexpr int kMaxRequestsPerLayer = 1000;

// Requests what follows the `offset` bytes that `partial` has. Returns the file's new size.
Result<int64_t> download_rest(RegistryHttp& http, const Blob& blob, const std::string& partial,
                              int64_t offset, const RegistryAccess& access) {
  const std::string rest = partial + ".rest";
  RegistryAnswer answer = SHOAL_TRY(http.fetch(
      {"blobs/" + blob.digest, false, rest, blob.size, offset}, access.timeout, access.stop));
  std::error_code error;
  if (answer.status != kHttpPartialContent) {
    std::filesystem::rename(rest, partial, error);
  } else if (answer.headers["content-range"].starts_with("bytes " + std::to_string(offset) + "-")) {
    // A write that fails leaves a shorter beginning of the layer, which the size shows.
    std::ofstream(partial, std::ios::app) << std::ifstream(rest).rdbuf();
    std::filesystem::remove(rest, error);
  }
  const uintmax_t size = error ? 0 : std::filesystem::file_size(partial, error);
  if (error) return internal_error("cannot write " + partial + ": " + error.message());
  return static_cast<int64_t>(size);
}

Status download_blob(RegistryHttp& http, const Blob& blob, const std::string& directory,
                     const RegistryAccess& access) {
  const std::filesystem::path complete = directory + "/" + blob_path(blob.digest);
  std::error_code error;
  if (std::filesystem::exists(complete, error)) return ok_status();
  const std::string partial = directory + "/layout/" + complete.filename().string();
  const uintmax_t earlier = std::filesystem::file_size(partial, error);
  int64_t size = error ? 0 : static_cast<int64_t>(earlier);
  for (int requests = 1; size == 0 || size != blob.size; ++requests) {
    const int64_t before = size;
    size = SHOAL_TRY(download_rest(http, blob, partial, before, access));
    if (size == blob.size) break;
    if (size > blob.size) return data_loss("the layer " + blob.digest + " has the wrong size");
    if (size <= before || requests == kMaxRequestsPerLayer || access.stop.stop_requested()) {
      return unavailable("the layer " + blob.digest + " ended after " + std::to_string(size) +
                         " of " + std::to_string(blob.size) + " bytes");
    }
  }
  std::filesystem::rename(partial, complete, error);
  if (error) return internal_error("cannot rename " + partial + ": " + error.message());
  return ok_status();
}

// containerd verifies the digests when it stores the blobs.
Status download_blobs(const RegistryHttp& http, const std::vector<Blob>& blobs,
                      const std::string& directory, RegistryAccess access,
                      const std::function<bool()>& keep_going) {
  SHOAL_TRY(make_directories(directory + "/layout"));
  std::stop_source stop;
  const std::stop_callback on_cancel(access.stop, [&stop] { stop.request_stop(); });
  access.stop = stop.get_token();
  std::atomic<size_t> next = 0;
  Status outcome = ok_status();  // written only by the thread whose request_stop() succeeds
  const auto work = [&] {
    RegistryHttp own = http;
    for (size_t i = next++; i < blobs.size() && !stop.stop_requested(); i = next++) {
      const Status done = download_blob(own, blobs[i], directory, access);
      if (!done && stop.request_stop()) outcome = done;
    }
  };
  std::vector<std::future<void>> workers;
  while (workers.size() < std::min(kConcurrentDownloads, blobs.size())) {
    if (try_start_thread([&] { workers.push_back(std::async(std::launch::async, work)); }))
      continue;
    if (workers.empty()) return thread_refused();
    break;
  }
  for (const std::future<void>& worker : workers) {
    while (worker.wait_for(kDownloadPollTime) != std::future_status::ready) {
      if (!keep_going()) stop.request_stop();
    }
  }
  return outcome && stop.stop_requested() ? unavailable("it did not answer in time") : outcome;
}

// Docker ignores the sizes in a manifest, so images with wrong ones exist. Returns whether any was.
bool correct_sizes(RegistryHttp& http, std::vector<Blob>& blobs, const std::string& directory,
                   const RegistryAccess& access) {
  bool corrected = false;
  for (Blob& blob : blobs) {
    std::error_code ignored;
    if (std::filesystem::exists(directory + "/" + blob_path(blob.digest), ignored)) continue;
    auto head = http.fetch({"blobs/" + blob.digest, true}, access.timeout, access.stop);
    if (!head) break;
    const int64_t size = leading_number<int64_t>(head->headers["content-length"]).value_or(0);
    if (size > 0 && std::exchange(blob.size, size) != size) corrected = true;
  }
  return corrected;
}

}  // namespace

RegistryReader::RegistryReader(const Registries& registries, ImageReference image,
                               RegistryAccess access, Duration total)
    : registries_(&registries),
      image_(std::move(image)),
      access_(std::move(access)),
      deadline_(std::chrono::steady_clock::now() + total) {
  const std::string& host = image_.registry;
  const RegistrySettings settings = registries.settings_for(host, access_);
  const auto has_login = [](const std::string& url) { return host_has_login(registry_host(url)); };
  const bool mirror_login =
      host == kDockerHub && std::ranges::any_of(settings.registry_mirrors, has_login);
  if (!mirror_login && !host_configures_registry(host)) http_.emplace(settings, image_, access_);
  uses_hosts_login_ = !has_credentials(credentials_for(host, access_)) && host_has_login(host);
  if (const std::string path = image_policy_path(); !path.empty()) {
    const auto policy = read_file(path);
    needs_policy_check_ = !policy || !accepts_unsigned(*policy, image_);
  }
}

Result<RegistryReader> RegistryReader::open(const Registries& registries,
                                            const std::string& reference,
                                            const RegistryAccess& access, Duration total) {
  return RegistryReader(registries, SHOAL_TRY(parse_image_reference(reference)), access, total);
}

RegistryAccess RegistryReader::limited(Duration timeout) const {
  RegistryAccess access = access_;
  access.timeout = std::min<Duration>(timeout, deadline_ - std::chrono::steady_clock::now());
  return access;
}

std::string RegistryReader::name_with(const std::string& digest) const {
  return image_.repository + (digest.empty() ? ":" + image_.tag : "@" + digest);
}

Result<std::optional<RegistryAnswer>> RegistryReader::try_http(const RegistryRequest& request) {
  if (!http_) return std::optional<RegistryAnswer>();
  auto answer = http_->fetch(request, limited(access_.timeout).timeout, access_.stop);
  if (answer) return std::optional(std::move(*answer));
  if (answer.error().code == ErrorClass::kResourceExhausted) return answer.error();
  // The host's login has a quota of its own.
  if (is_rate_limit(answer.error()) && !uses_hosts_login_) return answer.error();
  log::debug("images", "using skopeo after a failed request repository={} error={}",
             image_.repository, answer.error().message);
  http_.reset();
  return std::optional<RegistryAnswer>();
}

Result<Blob> RegistryReader::target() {
  if (target_) return *target_;
  const std::string& wanted = image_.digest;
  auto head = SHOAL_TRY(try_http({"manifests/" + (wanted.empty() ? image_.tag : wanted), true}));
  if (head) {
    const Blob blob{head->headers["content-type"],
                    wanted.empty() ? head->headers["docker-content-digest"] : wanted,
                    leading_number<int64_t>(head->headers["content-length"]).value_or(0)};
    if (is_sha256(blob.digest)) return target_.emplace(blob);
  }
  // This request is made even if the document is cached, because it proves the caller's access.
  const std::string text = SHOAL_TRY(fetch_manifest(wanted));
  return target_.emplace(Blob{manifest_media_type(text), digest_of(text), std::ssize(text)});
}

Result<std::string> RegistryReader::fetch_manifest(const std::string& digest) {
  std::optional<RegistryAnswer> answer;
  if (!uses_hosts_login_) {
    answer = SHOAL_TRY(try_http({"manifests/" + (digest.empty() ? image_.tag : digest)}));
  }
  std::string text;
  if (answer && (digest.empty() || digest_of(answer->body) == digest)) {
    text = std::move(answer->body);
  } else {
    text = SHOAL_TRY(registries_->manifest(name_with(digest), limited(access_.timeout)));
  }
  SHOAL_TRY(check_index_size(text));
  registries_->documents().add(text);
  return text;
}

Result<std::string> RegistryReader::manifest(const std::string& digest) {
  if (auto known = registries_->documents().find(digest)) return std::move(*known);
  return fetch_manifest(digest);
}

Result<std::string> RegistryReader::config(const std::string& manifest_text) {
  const std::string digest = SHOAL_TRY(parse_image_manifest(manifest_text)).config.digest;
  if (auto known = registries_->documents().find(digest)) return std::move(*known);
  auto answer = SHOAL_TRY(try_http({"blobs/" + digest}));
  std::string text;
  if (answer && digest_of(answer->body) == digest) {
    text = std::move(answer->body);
  } else {
    const std::string own = name_with(digest_of(manifest_text));
    text = SHOAL_TRY(registries_->config(own, digest, limited(access_.timeout)));
  }
  registries_->documents().add(text);
  return text;
}

Result<std::string> RegistryReader::download(const std::string& manifest_text,
                                             std::vector<Blob>& layers,
                                             const std::string& directory,
                                             const std::function<bool()>& keep_going) {
  const std::string digest = digest_of(manifest_text);
  if (layers.empty() && !needs_policy_check_) return digest;
  const RegistryAccess access = limited(Duration::max());
  if (http_ && !needs_policy_check_) {
    const Status done = download_blobs(*http_, layers, directory, access, keep_going);
    if (done) return digest;
    if (is_rate_limit(done.error())) return done.error();
    const RegistryAccess brief = limited(access_.timeout);
    if (!http_->is_up(brief.timeout, brief.stop)) {
      failures_while_up_ = 0;
    } else if (!correct_sizes(*http_, layers, directory, brief) && ++failures_while_up_ > 1) {
      // The first failure may have come just before the registry returned.
      http_.reset();
    }
    // The caller retries after this class of error.
    return unavailable("the download from registry " + image_.registry + " failed (" +
                       done.error().message + ")");
  }
  std::error_code ignored;
  std::filesystem::remove_all(directory + "/layout", ignored);
  std::vector<std::string> samples = {SHOAL_TRY(parse_image_manifest(manifest_text)).config.digest};
  if (!layers.empty()) samples.push_back(std::ranges::max(layers, {}, &Blob::size).digest);
  SHOAL_TRY(
      registries_->download({.reference = name_with(needs_policy_check_ ? image_.digest : digest),
                             .manifest_type = manifest_media_type(manifest_text),
                             .directory = directory,
                             .check_policy = needs_policy_check_,
                             .sample_blobs = samples},
                            access, keep_going));
  if (!needs_policy_check_) return digest;
  const std::string index = SHOAL_TRY(read_file(directory + "/layout/index.json"));
  const auto entries = SHOAL_TRY(parse_image_index(index));
  return entries.empty() ? std::string() : entries.front().manifest.digest;
}

Result<Blob> describe_target(const Registries& registries, const std::string& reference,
                             const RegistryAccess& access) {
  return SHOAL_TRY(RegistryReader::open(registries, reference, access, access.timeout)).target();
}

Result<ResolvedImage> resolve_image(const Registries& registries, const std::string& reference,
                                    const RegistryAccess& access) {
  RegistryReader reader =
      SHOAL_TRY(RegistryReader::open(registries, reference, access, access.timeout));
  const std::string digest = SHOAL_TRY(reader.target()).digest;
  const std::string text = SHOAL_TRY(reader.manifest(digest));
  ResolvedImage resolved{digest, {}, manifest_media_type(text), text.size()};
  if (is_image_index(text)) {
    for (const IndexEntry& entry : SHOAL_TRY(parse_image_index(text))) {
      if (!entry.platform.architecture.empty()) resolved.platforms.push_back(entry.platform);
    }
    return resolved;
  }
  const std::string config = SHOAL_TRY(reader.config(text));
  const ImagePlatform platform = SHOAL_TRY(parse_image_config(config)).platform;
  if (!platform.architecture.empty()) resolved.platforms.push_back(platform);
  return resolved;
}

}  // namespace shoal::worker
