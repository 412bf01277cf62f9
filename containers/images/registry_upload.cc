#include "containers/images/registry_upload.h"

#include <vector>

#include "base/codec/json.h"
#include "base/runtime/files.h"
#include "base/types/format.h"
#include "containers/images/registry_errors.h"
#include "containers/images/registry_http.h"
#include "containers/oci/image_config.h"
#include "model/quote.h"

namespace shoal::worker {
namespace {

class CurlUpload {
 public:
  CurlUpload(const RegistrySettings& settings, const ImageReference& image,
             const RegistryAccess& access)
      : image_(image), access_(access), http_(settings, image, access) {}

  Status put_blob(const std::string& digest, const std::string& file) {
    if (http_.fetch({.path = "blobs/" + digest, .head = true}, time_left(), access_.stop)) {
      return ok_status();
    }
    RegistryAnswer opened = SHOAL_TRY(send({.path = "blobs/uploads/", .method = "POST"}));
    std::string url = opened.headers["location"];
    if (url.empty()) return unavailable("registry " + image_.registry + " named no upload address");
    url.append(url.find('?') == std::string::npos ? "?" : "&").append("digest=").append(digest);
    SHOAL_TRY(send({.path = "", .method = "PUT", .url = url, .upload = file}));
    return ok_status();
  }

  Status put_manifest(const std::string& type, const std::string& file) {
    SHOAL_TRY(send(
        {.path = "manifests/" + image_.tag, .method = "PUT", .upload = file, .upload_type = type}));
    return ok_status();
  }

 private:
  Result<RegistryAnswer> send(const RegistryRequest& request) {
    Result<RegistryAnswer> answer = http_.probe(request, time_left(), access_.stop);
    const std::string failed = "an upload to registry " + image_.registry + " failed";
    // curl itself fails if the connection does.
    if (!answer && answer.error().code == ErrorClass::kInternal) {
      return unavailable(format("{} ({})", failed, answer.error().message));
    }
    if (!answer || answer->status / 100 == 2) return answer;
    if (answer->status == kHttpTooManyRequests) {
      return registry_error("toomanyrequests: status 429", image_.registry, {});
    }
    const std::string text =
        format("{} with status {}: {}", failed, answer->status, quote_input(answer->body));
    return answer->status >= kHttpServerError ? unavailable(text) : permission_denied(text);
  }

  Duration time_left() const { return deadline_ - std::chrono::steady_clock::now(); }

  const ImageReference& image_;
  const RegistryAccess& access_;
  const std::chrono::steady_clock::time_point deadline_ =
      std::chrono::steady_clock::now() + access_.timeout;
  RegistryHttp http_;
};

// Only an OCI manifest may leave out its type.
std::string declared_manifest_type(const std::string& text) {
  const auto document = parse_json(text);
  const boost::json::value* const type =
      document && document->is_object() ? find_json(document->get_object(), "mediaType") : nullptr;
  return type != nullptr && type->is_string() ? std::string(type->get_string())
                                              : std::string(kManifestType);
}

}  // namespace

Result<std::string> upload_with_curl(const RegistrySettings& settings, const ImageReference& image,
                                     const RegistryAccess& access, const std::string& directory) {
  const std::string manifest_file = directory + "/manifest.json";
  const std::string text = SHOAL_TRY(read_file(manifest_file));
  const ImageManifest manifest = SHOAL_TRY(parse_image_manifest(text));
  std::vector<Blob> blobs = manifest.layers;
  blobs.push_back(manifest.config);
  CurlUpload upload(settings, image, access);
  for (const Blob& blob : blobs) {
    SHOAL_TRY(upload.put_blob(blob.digest,
                              directory + "/" + blob.digest.substr(blob.digest.find(':') + 1)));
  }
  SHOAL_TRY(upload.put_manifest(declared_manifest_type(text), manifest_file));
  return digest_of(text);
}

}  // namespace shoal::worker
