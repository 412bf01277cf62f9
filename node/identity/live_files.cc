#include "node/identity/live_files.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <system_error>

#include "base/runtime/files.h"
#include "base/runtime/unique_fd.h"

namespace shoal::node {
namespace {

class MemoryFile {
 public:
  std::string path() const { return "/proc/self/fd/" + std::to_string(fd_.load()); }

  Status replace(const std::string& content) {
    UniqueFd next(memfd_create("shoal-identity", MFD_CLOEXEC));
    const bool written = next.valid() && write_all(next.get(), content, "the certificate").ok();
    if (!written || (fd_ >= 0 && dup3(next.get(), fd_, O_CLOEXEC) < 0)) {
      return resource_exhausted("cannot keep this node's certificate in memory: " +
                                std::generic_category().message(errno));
    }
    if (fd_ < 0) fd_ = next.release();
    return ok_status();
  }

 private:
  std::atomic<int> fd_{-1};
};

struct LiveFiles {
  MemoryFile certificate;
  MemoryFile private_key;
  MemoryFile roots;
};

LiveFiles& live_files() {
  static LiveFiles files;
  return files;
}

}  // namespace

Status set_live_identity(const Identity& identity) {
  SHOAL_TRY(live_files().roots.replace(identity.root_certificate));
  SHOAL_TRY(live_files().private_key.replace(identity.private_key));
  return live_files().certificate.replace(identity.certificate);
}

manager::IdentityFiles live_identity_files() {
  const LiveFiles& files = live_files();
  return {files.certificate.path(), files.private_key.path(), files.roots.path()};
}

}  // namespace shoal::node
