#include "diagnose/bugreport/archive.h"

#include <archive.h>
#include <archive_entry.h>

#include <memory>
#include <ratio>

namespace shoal::diagnose::bugreport {

Result<std::string> pack_report(const std::string& directory, const std::vector<ReportFile>& files,
                                WallTime time) {
  std::string out;
  const std::unique_ptr<archive, int (*)(archive*)> writer(archive_write_new(), archive_write_free);
  const auto failure = [&writer] {
    const char* const reason = archive_error_string(writer.get());
    return internal_error(std::string("cannot build the archive: ") +
                          (reason != nullptr ? reason : "unknown error"));
  };
  const auto append = [](archive*, void* to, const void* data, size_t size) {
    static_cast<std::string*>(to)->append(static_cast<const char*>(data), size);
    return static_cast<la_ssize_t>(size);
  };
  if (archive_write_set_format_pax_restricted(writer.get()) != ARCHIVE_OK ||
      archive_write_add_filter_gzip(writer.get()) != ARCHIVE_OK ||
      archive_write_set_bytes_in_last_block(writer.get(), 1) != ARCHIVE_OK ||
      archive_write_open(writer.get(), &out, nullptr, append, nullptr) != ARCHIVE_OK) {
    return failure();
  }
  for (const ReportFile& file : files) {
    if (!file.content) continue;
    const std::unique_ptr<archive_entry, void (*)(archive_entry*)> entry(archive_entry_new(),
                                                                         archive_entry_free);
    archive_entry_set_pathname(entry.get(), (directory + "/" + file.name).c_str());
    archive_entry_set_mode(entry.get(), AE_IFREG | 0600);
    archive_entry_set_size(entry.get(), std::ssize(*file.content));
    archive_entry_set_mtime(entry.get(), time.nanoseconds / std::nano::den, 0);
    if (archive_write_header(writer.get(), entry.get()) != ARCHIVE_OK ||
        archive_write_data(writer.get(), file.content->data(), file.content->size()) < 0) {
      return failure();
    }
  }
  if (archive_write_close(writer.get()) != ARCHIVE_OK) return failure();
  return out;
}

}  // namespace shoal::diagnose::bugreport
