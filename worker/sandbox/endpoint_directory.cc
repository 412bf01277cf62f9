#include "worker/sandbox/endpoint_directory.h"

#include <filesystem>
#include <optional>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/runtime/mirrored_file.h"

namespace shoal::worker {
namespace {

constexpr size_t kMaxRecordFile = 64U << 20;  // bytes; format 1 held every endpoint in one file

Result<std::vector<std::filesystem::path>> list_directory(const std::string& path) {
  std::vector<std::filesystem::path> out;
  std::error_code error;
  for (std::filesystem::directory_iterator at(path, error), end; !error && at != end;
       at.increment(error)) {
    out.push_back(at->path());
  }
  if (error && error != std::errc::no_such_file_or_directory) {
    return internal_error("cannot list " + path + ": " + error.message());
  }
  return out;
}

Status remove_directory(const std::string& path) {
  std::error_code error;
  std::filesystem::remove_all(path, error);
  if (error) return internal_error("cannot remove " + path + ": " + error.message());
  return ok_status();
}

MirroredFile record_file(const std::string& directory, const std::string& id) {
  return {directory + "/" + id, MirroredFile::copy_of(directory) + "/" + id};
}

// An intent is rolled back in any case, so it needs no copy.
Status write_record(const std::string& directory, const Attachment& attachment) {
  const std::string id = attachment.endpoint.id.str();
  const Bytes content = encode_attachment(attachment);
  const Outlives outlives = survives_reboot(attachment) ? Outlives::kPower : Outlives::kProcess;
  if (attachment.phase == Attachment::Phase::kAttached) {
    return record_file(directory, id).write(as_text(content), outlives);
  }
  SHOAL_TRY(remove_file(MirroredFile::copy_of(directory) + "/" + id));
  return write_file_atomic(directory + "/" + id, as_text(content), 0600, outlives);
}

Result<Attachment> decode_record(const std::string& content, const std::filesystem::path& file) {
  Attachment record = SHOAL_TRY(decode_attachment(as_bytes(content), file.string()));
  if (record.endpoint.id.str() == file.filename().string()) return record;
  return data_loss(file.string() + " contains the record of another endpoint");
}

Status repair_record(const std::filesystem::path& file) {
  const Result<std::string> repaired =
      record_file(file.parent_path(), file.filename()).repair([&](const std::string& content) {
        return status_of(decode_record(content, file));
      });
  if (repaired || repaired.error().code != ErrorClass::kDataLoss) return status_of(repaired);
  std::error_code error;
  if (std::filesystem::file_size(file, error) != 0) {
    return set_aside(file,
                     "its endpoint is detached. Shoal reconnects its own standalone containers. "
                     "Replace a task, and attach anything else again");
  }
  log::warn("sandbox", "removing an endpoint record that a power failure emptied file={}",
            file.string());
  return remove_file(file);
}

std::string epoch_path(const std::string& state_dir) { return state_dir + "/attachments"; }

struct EpochFile {
  uint64_t epoch = 0;
  std::optional<EndpointRecords> unmigrated;  // set for format 1
};

Result<EpochFile> read_epoch_file(const std::string& state_dir) {
  const std::string path = epoch_path(state_dir);
  const Result<std::string> file = read_file(path, kMaxRecordFile);
  if (!file && file.error().code == ErrorClass::kInvalidArgument) {
    return data_loss(path + " is damaged: it is too large");
  }
  if (!file && file.error().code != ErrorClass::kNotFound) return file.error();
  // A power failure can leave the file empty. The clock then supplies the epoch.
  if (!file || file->empty()) return EpochFile();
  Result<PersistedState> old = decode_state(as_bytes(*file), path);
  if (!old && old.error().code != ErrorClass::kUnimplemented) return old.error();
  EpochFile out;
  if (!old) {
    out.epoch = SHOAL_TRY(decode_epoch(as_bytes(*file), path));
    return out;
  }
  out.epoch = old->epoch;
  out.unmigrated = std::move(old->attachments);
  for (const EndpointId& id : old->releases) {
    Attachment intent;
    intent.endpoint.id = id;
    out.unmigrated->emplace(id, std::move(intent));
  }
  return out;
}

Status migrate_records(const std::string& state_dir, uint64_t epoch,
                       const EndpointRecords& records) {
  const std::string directory = overlay_files::endpoints_path(state_dir);
  // After an interrupted migration, the older shoald may have run again and removed endpoints.
  SHOAL_TRY(remove_directory(directory));
  SHOAL_TRY(EndpointDirectory::prepare(directory));
  for (const auto& [id, record] : records) SHOAL_TRY(write_record(directory, record));
  SHOAL_TRY(overlay_files::write_epoch(state_dir, epoch));
  log::info("sandbox", "migrated overlay endpoints to one file each records={}", records.size());
  return ok_status();
}

}  // namespace

Status EndpointDirectory::prepare(const std::string& path) {
  const std::string copies = MirroredFile::copy_of(path);
  SHOAL_TRY(make_directories(path));
  (void)make_directories(copies);  // A full disk must not prevent a start.
  const std::vector<std::filesystem::path> files = SHOAL_TRY(list_directory(path));
  for (const std::filesystem::path& file : files) {
    if (is_id(file.filename().string())) SHOAL_TRY(repair_record(file));
    // write_file_atomic() writes to a file with this extension first.
    if (file.extension() == ".new") SHOAL_TRY(remove_file(file.string()));
  }
  const std::vector<std::filesystem::path> copied = SHOAL_TRY(list_directory(copies));
  for (const std::filesystem::path& copy : copied) {
    std::error_code error;
    if (!std::filesystem::exists(path / copy.filename(), error)) SHOAL_TRY(remove_file(copy));
  }
  return ok_status();
}

Result<EndpointRecords> EndpointDirectory::load(const std::string& path) {
  EndpointRecords out;
  const std::vector<std::filesystem::path> files = SHOAL_TRY(list_directory(path));
  for (const std::filesystem::path& file : files) {
    const std::string name = file.filename().string();
    if (!is_id(name)) continue;
    const std::string content = SHOAL_TRY(read_file(file.string(), kMaxRecordFile));
    if (content.empty()) continue;
    Attachment record = SHOAL_TRY(decode_record(content, file));
    out.emplace(EndpointId(name), std::move(record));
  }
  return out;
}

EndpointDirectory::EndpointDirectory(std::string path, const std::string& thread_name,
                                     Strand& strand)
    : path_(std::move(path)), strand_(strand), thread_(thread_name) {}

void EndpointDirectory::run(std::function<Status()> work, std::function<void(Status)> done) {
  thread_.post([this, work = std::move(work), done = std::move(done)] {
    strand_.post([done, status = work()] { done(status); });
  });
}

void EndpointDirectory::save_endpoint(Attachment attachment, std::function<void(Status)> done) {
  run([this, attachment = std::move(attachment)] { return write_record(path_, attachment); },
      std::move(done));
}

void EndpointDirectory::forget_endpoint(const EndpointId& id, std::function<void(Status)> done) {
  run([file = record_file(path_, id.str())] { return file.remove(); }, std::move(done));
}

namespace overlay_files {

std::string endpoints_path(const std::string& state_dir) {
  return state_dir + "/overlay_endpoints";
}

Result<OverlayRecords> load(const std::string& state_dir) {
  EpochFile file = SHOAL_TRY(read_epoch_file(state_dir));
  if (!file.unmigrated) {
    file.unmigrated = SHOAL_TRY(EndpointDirectory::load(endpoints_path(state_dir)));
  }
  return OverlayRecords{std::move(*file.unmigrated), file.epoch};
}

Status prepare(const std::string& state_dir) {
  if (const auto found = read_epoch_file(state_dir);
      !found && found.error().code == ErrorClass::kDataLoss) {
    std::error_code error;
    const bool migrated = std::filesystem::exists(endpoints_path(state_dir), error);
    SHOAL_TRY(set_aside(epoch_path(state_dir),
                        migrated
                            ? "shoald creates it again"
                            : "this host's overlay endpoints are detached, so attach them again"));
  }
  const EpochFile file = SHOAL_TRY(read_epoch_file(state_dir));
  if (!file.unmigrated) return EndpointDirectory::prepare(endpoints_path(state_dir));
  const Status migrated = migrate_records(state_dir, file.epoch, *file.unmigrated);
  if (!migrated) return migrated.error().wrap("cannot migrate " + epoch_path(state_dir));
  return ok_status();
}

Status write_epoch(const std::string& state_dir, uint64_t epoch) {
  return write_file_atomic(epoch_path(state_dir), as_text(encode_epoch(epoch)), 0600,
                           Outlives::kProcess);
}

bool are_lost(const std::string& state_dir) {
  std::error_code error;
  if (std::filesystem::exists(endpoints_path(state_dir), error)) return false;
  const Result<EpochFile> file = read_epoch_file(state_dir);
  return file.ok() && !file->unmigrated;
}

Status remove(const std::string& state_dir) {
  SHOAL_TRY(remove_directory(MirroredFile::copy_of(endpoints_path(state_dir))));
  SHOAL_TRY(remove_directory(endpoints_path(state_dir)));
  return remove_file(epoch_path(state_dir));
}

}  // namespace overlay_files
}  // namespace shoal::worker
