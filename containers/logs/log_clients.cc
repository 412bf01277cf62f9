#include "containers/logs/log_clients.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <ctime>
#include <utility>

#include "containers/logs/log_pipes.h"

namespace shoal::worker {
namespace {

// A client opens its pipes immediately after shoald has created them.
constexpr std::time_t kAbandonedSeconds = 60;

bool is_abandoned(const std::string& path) {
  struct stat found{};
  return stat(path.c_str(), &found) == 0 && std::time(nullptr) - found.st_mtime > kAbandonedSeconds;
}

}  // namespace

AttachedClients::AttachedClients(std::string directory, WaitForRoom wait_for_room)
    : directory_(std::move(directory)), wait_for_room_(std::move(wait_for_room)) {}

void AttachedClients::scan() {
  DIR* const listing = opendir(directory_.c_str());
  if (listing == nullptr) return;
  std::map<std::string, UniqueFd> found;
  while (const dirent* entry = readdir(listing)) {
    const std::string name = entry->d_name;
    if (name.starts_with('.') || found.insert(pipes_.extract(name)).inserted) continue;
    const std::string path = directory_ + "/" + name;
    UniqueFd pipe = open_named_pipe(path, O_WRONLY);
    if (pipe.valid()) {
      found.emplace(name, std::move(pipe));
    } else if (errno == ENXIO && is_abandoned(path)) {
      unlink(path.c_str());
    }
  }
  closedir(listing);
  pipes_ = std::move(found);
}

void AttachedClients::send(bool is_stderr, std::string_view bytes) {
  scan();
  for (const auto& [name, pipe] : pipes_) {
    if (name.ends_with(is_stderr ? ".err" : ".out") && !write_all(pipe.get(), bytes)) {
      remove_client(name);
    }
  }
}

bool AttachedClients::write_all(int pipe, std::string_view bytes) const {
  while (!bytes.empty()) {
    const ssize_t written = write(pipe, bytes.data(), bytes.size());
    if (written >= 0) {
      bytes.remove_prefix(static_cast<size_t>(written));
    } else if (errno == EAGAIN ? !wait_for_room_(pipe) && !grow_pipe(pipe) : errno != EINTR) {
      return false;
    }
  }
  return true;
}

void AttachedClients::remove_client(const std::string& pipe_name) const {
  const std::string base = directory_ + "/" + pipe_name.substr(0, pipe_name.rfind('.'));
  for (const char* suffix : {".out", ".err"}) unlink((base + suffix).c_str());
}

}  // namespace shoal::worker
