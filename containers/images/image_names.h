// ImageNames changes containerd's image records, each of which gives one name to one image.
//
// containerd collects an image when its last record goes. An image whose last name moves to
// another image therefore gets a new record first: REPOSITORY@DIGEST if it came from a registry,
// and otherwise its ID (dangling_name()). It stays until a user removes or prunes it. A tag's
// earlier digest gets such a record even if the image keeps a name, because services pin digests.
//
// Thread rule: any thread that may block. Changes run one at a time.
#pragma once

#include <mutex>
#include <string>
#include <vector>

#include "containers/containerd/containerd.h"
#include "containers/images/image_removal.h"

namespace shoal::worker {

using ImageRecords = google::protobuf::RepeatedPtrField<containerd::Image>;

// Returns an empty string for a missing label. image_writer.h lists the labels.
std::string record_label(const containerd::Image& record, const char* name);
// Returns an empty string for a record that another program created.
std::string record_id(const containerd::Image& record);
// Returns the digest of the image's manifest list, or of its manifest if it has no list.
std::string record_digest(const containerd::Image& record);
// Returns the whole name REPOSITORY:TAG, or an empty string if the record has no tag.
std::string record_tag_name(const containerd::Image& record);
// Returns the whole name REPOSITORY@DIGEST, or an empty string if no registry is known to have it.
std::string record_digest_name(const containerd::Image& record);
// Returns whether the record came from a manager. Every other record belongs to the host's users.
bool is_received(const containerd::Image& record);
// Returns whether the record only keeps an earlier digest of an image that still has a tag.
bool is_earlier_digest(const ImageRecords& all, const containerd::Image& record);

// `reference` is a name, an ID or the start of an ID. A name with a digest matches any image of
// that repository with that digest, whatever its tag. Fails with kNotFound in Docker's words.
Result<containerd::Image> find_record(const ImageRecords& all, const std::string& reference);

// Returns the origin label of an image that its registry has. The daemon's insecure-registries are
// not recorded, so that removing one takes effect.
const char* registry_origin(const std::string& name, bool insecure);

// Returns the whole name that a user may give to an image. It cannot be mistaken for an ID.
Result<std::string> new_image_name(const std::string& text);

class ImageNames {
 public:
  struct Removed {
    std::vector<containerd::Image> records;
    bool image_deleted = false;
  };

  explicit ImageNames(Containerd& containerd) : containerd_(containerd) {}

  Result<ImageRecords> list() const;
  // Creates or replaces the record of that name. The caller holds the image's content by a lease.
  // A dangling name is not stored for an image that has another name.
  // A received record replaces one of a user only if a registry has that, and is otherwise dropped.
  Status bind(const containerd::Image& record);
  // Gives another whole name to the image that `reference` finds, and returns the image's ID.
  Result<std::string> tag(const std::string& reference, const std::string& name);
  // Notes that the registry has `record` under `digest`, unless the name has moved meanwhile.
  Status note_push(const containerd::Image& record, const std::string& digest, const char* origin);
  // Also deletes all content that no other image and no container needs.
  Result<Removed> remove(const ImageRemoval& request, const std::vector<ImageUser>& users);
  // Removes the record, and returns true, if it is still a received one of the same image.
  Result<bool> remove_received(const containerd::Image& record);

 private:
  Status bind_locked(const containerd::Image& record, const ImageRecords& all);
  Status put(const containerd::Image& record);
  Status erase(const std::string& name, bool collect);

  Containerd& containerd_;
  std::mutex mutex_;  // held during each change, from reading the records to writing them
};

}  // namespace shoal::worker
