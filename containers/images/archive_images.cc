#include "containers/images/archive_images.h"

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "base/codec/json.h"
#include "containers/oci/image_platform.h"
#include "model/container/image_name.h"

namespace shoal::worker {
namespace {

constexpr char kDockerIndex[] = "manifest.json";
constexpr char kOciIndex[] = "index.json";
// Real layouts nest one list in index.json.
constexpr int kMaxIndexDepth = 4;

Error invalid_docker_index() {
  return invalid_argument("the archive's manifest.json is not a list of images");
}

Result<std::vector<std::string>> string_list(const boost::json::object& object, const char* name) {
  std::vector<std::string> out;
  const boost::json::value* list = find_json(object, name);
  if (list == nullptr) return out;
  if (!list->is_array()) return invalid_docker_index();
  for (const boost::json::value& each : list->get_array()) {
    if (!each.is_string()) return invalid_docker_index();
    out.emplace_back(each.get_string());
  }
  return out;
}

// Both layouts name a file after its digest. Returns the file if its content matches such a name.
Result<BlobFile> verified_member(const ArchiveFiles& files, const std::string& name) {
  BlobFile file = SHOAL_TRY(files.find(name));
  std::string base = name.substr(name.rfind('/') + 1);
  if (base.ends_with(".json")) base.resize(base.rfind('.'));
  if (!is_sha256("sha256:" + base) || file.blob.digest == "sha256:" + base) return file;
  return data_loss("the archive is damaged: the content of sha256:" + base + " has changed");
}

Result<std::string> verified_document(const ArchiveFiles& files, const std::string& name) {
  SHOAL_TRY(verified_member(files, name));
  return files.read(name);
}

Result<BlobFile> verified_layer(const ArchiveFiles& files, const std::string& name,
                                const std::stop_token& stop) {
  BlobFile file = SHOAL_TRY(verified_member(files, name));
  if (!file.blob.type.empty()) return file;
  return copy_layer(file.path, file.path + ".tar", stop);
}

Result<ArchivedImage> docker_image(const ArchiveFiles& files, const boost::json::value& entry,
                                   const std::stop_token& stop) {
  if (!entry.is_object()) return invalid_docker_index();
  const boost::json::value* config = find_json(entry.get_object(), "Config");
  if (config == nullptr || !config->is_string()) return invalid_docker_index();
  ArchivedImage image;
  for (const std::string& name : SHOAL_TRY(string_list(entry.get_object(), "RepoTags"))) {
    image.names.push_back(SHOAL_TRY(whole_image_name(name)));
  }
  const std::string text = SHOAL_TRY(verified_document(files, std::string(config->get_string())));
  ImageManifest manifest;
  manifest.config = {kConfigType, digest_of(text), static_cast<int64_t>(text.size())};
  for (const std::string& name : SHOAL_TRY(string_list(entry.get_object(), "Layers"))) {
    image.layers.push_back(SHOAL_TRY(verified_layer(files, name, stop)));
    manifest.layers.push_back(image.layers.back().blob);
  }
  image.documents = SHOAL_TRY(parse_image_documents(render_image_manifest(manifest), text));
  return image;
}

// A layout may hold only some of the platforms that its lists name.
Result<IndexEntry> choose_archived_entry(const ArchiveFiles& files, std::vector<IndexEntry> list,
                                         const ImagePlatform& wanted) {
  std::erase_if(
      list, [&](const IndexEntry& entry) { return !files.find(blob_path(entry.manifest.digest)); });
  if (list.empty()) return not_found("the archive lacks every image of a manifest list");
  return choose_entry(list, wanted).value_or(list.front());
}

Result<ArchivedImage> oci_image(const ArchiveFiles& files, const std::string& digest,
                                const ImagePlatform& wanted, const std::stop_token& stop) {
  std::string text = SHOAL_TRY(verified_document(files, blob_path(digest)));
  for (int depth = 0; depth < kMaxIndexDepth && is_image_index(text); ++depth) {
    const auto list = SHOAL_TRY(parse_image_index(text));
    const IndexEntry entry = SHOAL_TRY(choose_archived_entry(files, list, wanted));
    text = SHOAL_TRY(verified_document(files, blob_path(entry.manifest.digest)));
  }
  const ImageManifest manifest = SHOAL_TRY(parse_image_manifest(text));
  const std::string config = SHOAL_TRY(verified_document(files, blob_path(manifest.config.digest)));
  ArchivedImage image;
  image.documents = SHOAL_TRY(parse_image_documents(text, config));
  image.documents.digest = digest;
  for (const Blob& layer : manifest.layers) {
    image.layers.push_back(SHOAL_TRY(verified_layer(files, blob_path(layer.digest), stop)));
  }
  return image;
}

// Returns an empty string if the entry has no name, or only a tag.
std::string oci_name(const IndexEntry& entry) {
  for (const char* key : {"io.containerd.image.name", "org.opencontainers.image.ref.name"}) {
    const auto name = entry.annotations.find(key);
    if (name == entry.annotations.end()) continue;
    if (name->second.find_first_of(":/") != std::string::npos) return name->second;
  }
  return "";
}

Result<std::vector<ArchivedImage>> oci_images(const ArchiveFiles& files,
                                              const ImagePlatform& wanted,
                                              const std::stop_token& stop) {
  const std::string index = SHOAL_TRY(files.read(kOciIndex));
  std::map<std::string, std::vector<IndexEntry>> by_name;
  for (const IndexEntry& entry : SHOAL_TRY(parse_image_index(index))) {
    const std::string name = oci_name(entry);
    by_name[name.empty() ? entry.manifest.digest : name].push_back(entry);
  }
  std::vector<ArchivedImage> images;
  for (const auto& [key, entries] : by_name) {
    // Entries that share a name are the platforms of one image.
    const IndexEntry entry = choose_entry(entries, wanted).value_or(entries.front());
    images.push_back(SHOAL_TRY(oci_image(files, entry.manifest.digest, wanted, stop)));
    if (!is_sha256(key)) images.back().names.push_back(SHOAL_TRY(whole_image_name(key)));
  }
  return images;
}

Result<std::vector<ArchivedImage>> docker_images(const ArchiveFiles& files,
                                                 const ImagePlatform& wanted,
                                                 const std::stop_token& stop) {
  const std::string index = SHOAL_TRY(files.read(kDockerIndex));
  const auto list = parse_json(index);
  if (!list || !list->is_array()) return invalid_docker_index();
  std::vector<ArchivedImage> images;
  for (const boost::json::value& entry : list->get_array()) {
    images.push_back(SHOAL_TRY(docker_image(files, entry, stop)));
  }
  // Docker 25 and containerd write both layouts, and only the OCI one keeps the registry's digest.
  const auto twins = oci_images(files, wanted, stop);
  if (!twins) return images;
  for (ArchivedImage& image : images) {
    const auto twin = std::ranges::find_if(*twins, [&](const ArchivedImage& each) {
      return each.documents.config_text == image.documents.config_text;
    });
    if (twin != twins->end()) image.documents.digest = twin->documents.digest;
  }
  return images;
}

bool has_member(const ArchiveFiles& files, const char* name) {
  const auto file = files.find(name);
  return file || file.error().code != ErrorClass::kNotFound;
}

}  // namespace

Result<ArchivedImages> find_archived_images(const ArchiveFiles& files, const std::stop_token& stop,
                                            std::string_view platform) {
  const ImagePlatform wanted =
      platform.empty() ? host_platform() : SHOAL_TRY(parse_platform(platform));
  const bool docker = has_member(files, kDockerIndex);
  if (!docker && !has_member(files, kOciIndex)) {
    return invalid_argument(
        "the archive has neither manifest.json nor index.json, so it holds no images: use "
        "`shoal import` for a root file system");
  }
  auto images = docker ? docker_images(files, wanted, stop) : oci_images(files, wanted, stop);
  if (!images) {
    const Error& error = images.error();
    return error.code == ErrorClass::kNotFound ? invalid_argument(error.message) : error;
  }
  if (images->empty()) return invalid_argument("the archive lists no images");
  if (!platform.empty()) {
    std::erase_if(*images, [&wanted](const ArchivedImage& image) {
      return !suits_platform(image.documents.config.platform, wanted);
    });
    if (images->empty()) {
      return invalid_argument("the archive does not provide the specified platform (" +
                              platform_text(wanted) + ")");
    }
  }
  return ArchivedImages{docker ? "docker-archive" : "oci-archive", std::move(*images)};
}

}  // namespace shoal::worker
