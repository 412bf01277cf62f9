#include "containers/images/archive_writer.h"

#include <archive.h>
#include <archive_entry.h>

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>
#include <memory>

#include "model/container/image_name.h"

namespace shoal::worker {
namespace {

class ImageTarWriter {
 public:
  explicit ImageTarWriter(const ByteSink& sink) : sink_(sink) {}
  ImageTarWriter(const ImageTarWriter&) = delete;
  ImageTarWriter& operator=(const ImageTarWriter&) = delete;
  // libarchive would complete an unfinished member with zeros, which must not reach the sink.
  ~ImageTarWriter() {
    discarding_ = true;
    archive_write_free(archive_);
  }

  Status open() {
    archive_write_set_format_pax_restricted(archive_);
    // Without blocks, data reaches the sink in the chunks in which it was written.
    archive_write_set_bytes_per_block(archive_, 0);
    const auto write = [](archive*, void* self, const void* data, size_t size) -> la_ssize_t {
      auto* writer = static_cast<ImageTarWriter*>(self);
      if (writer->sent_ && !writer->discarding_) {
        writer->sent_ = writer->sink_({static_cast<const char*>(data), size});
      }
      return writer->sent_ ? static_cast<la_ssize_t>(size) : -1;
    };
    return check(archive_write_open(archive_, this, nullptr, write, nullptr));
  }

  // A name that ends with a slash is a directory.
  Status begin(const std::string& name, int64_t size) {
    const std::unique_ptr<archive_entry, void (*)(archive_entry*)> entry(archive_entry_new(),
                                                                         archive_entry_free);
    archive_entry_set_pathname(entry.get(), name.c_str());
    archive_entry_set_mode(entry.get(), name.ends_with('/') ? AE_IFDIR | 0755 : AE_IFREG | 0644);
    archive_entry_set_size(entry.get(), size);
    return check(archive_write_header(archive_, entry.get()));
  }

  Status write(std::string_view data) {
    return check(archive_write_data(archive_, data.data(), data.size()));
  }

  Status add_json(const std::string& name, const boost::json::value& document) {
    const std::string text = boost::json::serialize(document);
    SHOAL_TRY(begin(name, std::ssize(text)));
    return write(text);
  }

  Status close() { return check(archive_write_close(archive_)); }

 private:
  Status check(la_ssize_t result) const {
    if (!sent_ || result >= 0) return sent_;
    const char* reason = archive_error_string(archive_);
    return internal_error(std::string("cannot write the archive: ") +
                          (reason == nullptr ? "libarchive failed" : reason));
  }

  const ByteSink& sink_;
  archive* const archive_ = archive_write_new();
  Status sent_;
  bool discarding_ = false;
};

boost::json::array docker_index_of(const std::vector<ExportedImage>& images) {
  boost::json::array index;
  for (const ExportedImage& image : images) {
    boost::json::array tags;
    for (const std::string& tag : image.tags) tags.emplace_back(short_image_name(tag));
    boost::json::array layers;
    for (const Blob& layer : image.manifest.layers) layers.emplace_back(blob_path(layer.digest));
    boost::json::object entry;
    entry["Config"] = blob_path(image.id());
    entry["RepoTags"] = nullptr;
    if (!tags.empty()) entry["RepoTags"] = std::move(tags);
    entry["Layers"] = std::move(layers);
    index.emplace_back(std::move(entry));
  }
  return index;
}

boost::json::object oci_index_of(const std::vector<ExportedImage>& images) {
  boost::json::array manifests;
  for (const ExportedImage& image : images) {
    boost::json::object entry{{"mediaType", image.target.type},
                              {"digest", image.target.digest},
                              {"size", image.target.size}};
    if (image.tags.empty()) manifests.emplace_back(entry);
    for (const std::string& tag : image.tags) {
      entry["annotations"] = boost::json::object{
          {"io.containerd.image.name", tag},
          {"org.opencontainers.image.ref.name", tag.substr(tag.rfind(':') + 1)}};
      manifests.emplace_back(entry);
    }
  }
  return {{"schemaVersion", 2}, {"mediaType", kIndexType}, {"manifests", std::move(manifests)}};
}

}  // namespace

std::vector<Blob> ExportedImage::blobs() const {
  std::vector<Blob> all = {target, manifest.config};
  all.insert(all.end(), manifest.layers.begin(), manifest.layers.end());
  return all;
}

Status write_image_archive(const std::vector<ExportedImage>& images, const BlobSource& source,
                           const ByteSink& sink) {
  ImageTarWriter tar(sink);
  SHOAL_TRY(tar.open());
  SHOAL_TRY(tar.begin("blobs/", 0));
  SHOAL_TRY(tar.begin("blobs/sha256/", 0));
  std::set<std::string> written;
  for (const ExportedImage& image : images) {
    for (const Blob& blob : image.blobs()) {
      if (!written.insert(blob.digest).second) continue;
      SHOAL_TRY(tar.begin(blob_path(blob.digest), blob.size));
      SHOAL_TRY(source(blob, [&tar](std::string_view chunk) { return tar.write(chunk); }));
    }
  }
  boost::json::object layout;
  layout["imageLayoutVersion"] = "1.0.0";
  SHOAL_TRY(tar.add_json("oci-layout", layout));
  SHOAL_TRY(tar.add_json("index.json", oci_index_of(images)));
  SHOAL_TRY(tar.add_json("manifest.json", docker_index_of(images)));
  return tar.close();
}

}  // namespace shoal::worker
