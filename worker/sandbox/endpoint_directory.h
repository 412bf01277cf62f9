// EndpointDirectory is the EndpointStore on disk: a directory with one file for each endpoint,
// named by the endpoint's ID. Files are written on a separate thread and replaced atomically.
//
// The state directory has "local_endpoints/" and "overlay_endpoints/". They are separate because
// leaving a cluster removes the second as a whole. The records of attached endpoints have copies
// (MirroredFile) in a directory with the suffix ".copy".
#pragma once

#include <string>
#include <vector>

#include "base/runtime/strand.h"
#include "worker/sandbox/endpoint_store.h"

namespace shoal::worker {

class EndpointDirectory final : public EndpointStore {
 public:
  // Creates the directory, and removes the files that a crash left unfinished. A damaged record is
  // restored from its copy, or moved aside. It blocks, and must run before an EndpointDirectory
  // uses the path.
  static Status prepare(const std::string& path);
  // Blocks and changes nothing. A missing directory is empty. A damaged file is kDataLoss.
  static Result<EndpointRecords> load(const std::string& path);

  // The destructor finishes the queued writes.
  EndpointDirectory(std::string path, const std::string& thread_name, Strand& strand);

  void save_endpoint(Attachment attachment, std::function<void(Status)> done) override;
  void forget_endpoint(const EndpointId& id, std::function<void(Status)> done) override;
  // Runs other file work in order with the writes, and calls `done` on the strand.
  void run(std::function<Status()> work, std::function<void(Status)> done);

 private:
  const std::string path_;
  Strand& strand_;
  WorkThread thread_;  // declared last, so it is joined first
};

// The overlay driver's files. Format 1 of the file "attachments" held the gossip epoch, all
// endpoints and all pending releases. Format 2 holds only the epoch; the rest is in
// "overlay_endpoints/". The format of "attachments" decides which of the two counts, so replacing
// that file commits the migration, and a migration that a crash interrupted starts again.
// All of these functions block.
namespace overlay_files {

std::string endpoints_path(const std::string& state_dir);
// Reads either format and changes nothing. A pending release of format 1 becomes an intent.
Result<OverlayRecords> load(const std::string& state_dir);
// Moves a damaged "attachments" aside, migrates format 1 and prepares the directory.
Status prepare(const std::string& state_dir);
Status write_epoch(const std::string& state_dir, uint64_t epoch);
// Tells whether the endpoint records are missing in both formats.
bool are_lost(const std::string& state_dir);
Status remove(const std::string& state_dir);

}  // namespace overlay_files
}  // namespace shoal::worker
