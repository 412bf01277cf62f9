// What an image says: the documents of the OCI image specification, of which we read what we use,
// and those of an image made from a root file system. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/result.h"

namespace shoal::worker {

inline constexpr char kManifestType[] = "application/vnd.oci.image.manifest.v1+json";
inline constexpr char kIndexType[] = "application/vnd.oci.image.index.v1+json";
inline constexpr char kConfigType[] = "application/vnd.oci.image.config.v1+json";
inline constexpr char kLayerType[] = "application/vnd.oci.image.layer.v1.tar";

struct Blob {
  std::string type;
  std::string digest;  // "sha256:..."
  int64_t size = 0;

  friend bool operator==(const Blob&, const Blob&) = default;
};

struct ImageManifest {
  Blob config;
  std::vector<Blob> layers;
};

struct ImageHealth {
  std::vector<std::string> test;  // "NONE"; "CMD", ...; "CMD-SHELL", TEXT
  int64_t interval = 0;           // nanoseconds, as all of these
  int64_t timeout = 0;
  int64_t start_period = 0;
  uint32_t retries = 0;
  int64_t start_interval = 0;
};

// In Go's words, as images have them. A part that the image does not name is empty.
struct ImagePlatform {
  std::string os;
  std::string architecture;
  std::string variant;
};

struct ImageConfig {
  std::vector<std::string> entrypoint;
  std::vector<std::string> command;
  std::vector<std::string> env;
  std::string working_dir;
  std::string user;
  std::string stop_signal;
  std::vector<std::string> exposed;  // "80/tcp"
  std::vector<std::string> volumes;  // paths
  std::map<std::string, std::string> labels;
  ImageHealth health;
  std::vector<std::string> diff_ids;  // digests of the unpacked layers, the lowest first
  std::string created;                // RFC 3339, as written
  ImagePlatform platform;
};

// The documents that describe one image for one platform.
struct ImageDocuments {
  std::string digest;  // of the manifest list, or of the manifest if there is no list
  std::string manifest_text;
  std::string config_text;
  ImageManifest manifest;
  ImageConfig config;
};

// kInvalidArgument for what is no such document, or has more than 128 layers (overlayfs's bound).
Result<ImageManifest> parse_image_manifest(std::string_view text);
Result<ImageConfig> parse_image_config(std::string_view text);
// Also checks that the two documents belong together, and that the image is for Linux.
Result<ImageDocuments> parse_image_documents(std::string manifest_text, std::string config_text);

// Returns a part of a platform in a form that is safe to print and to store in a label.
std::string platform_word(std::string word);

// The names under which a layer's snapshot is known: of all layers up to it.
std::vector<std::string> chain_ids(const std::vector<std::string>& diff_ids);

// Applies one line of a Dockerfile, as `import --change` takes: CMD, ENTRYPOINT, ENV, EXPOSE,
// LABEL, STOPSIGNAL, USER, VOLUME or WORKDIR. kInvalidArgument.
Status apply_change(ImageConfig& config, std::string_view line);
// `comment` becomes the image's history. An empty platform means this host's.
std::string render_image_config(const ImageConfig& config, const std::string& comment = "");

struct ImageCommit {
  // JSON as Docker's Config, or empty. Each takes precedence over the ones before it.
  std::vector<std::string> configs;
  std::vector<std::string> changes;  // for apply_change()
  std::string author;
  std::string comment;
  std::string created;  // RFC 3339
  std::string diff_id;  // of the new layer
};
// Returns the configuration of an image with one more layer than `base`. kInvalidArgument.
Result<std::string> render_committed_config(std::string_view base, const ImageCommit& commit);
std::string render_image_manifest(const ImageManifest& manifest);

// "sha256:" and the digest of `text`.
std::string digest_of(std::string_view text);
// Returns where an OCI image layout keeps a blob, relative to its root.
std::string blob_path(const std::string& digest);
// Whether it has the form of one: what becomes a path must.
bool is_sha256(std::string_view digest);

}  // namespace shoal::worker
