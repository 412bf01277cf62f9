#include "worker/sandbox/naming/name_file_store.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/runtime/unique_fd.h"
#include "worker/sandbox/naming/name_files.h"

namespace shoal::worker {
namespace {

namespace fs = std::filesystem;

constexpr char kLog[] = "names";
constexpr const char* kFiles[] = {"resolv.conf", "hosts", "hostname"};
constexpr std::string_view kNamed[] = {"/run/netns/", "/var/run/netns/"};

std::string key_of(const NamespaceRef& space) {
  return std::to_string(space.device) + "-" + std::to_string(space.inode);
}

// The NAME of /run/netns/NAME; empty when it has none.
std::string name_of(const std::string& path) {
  for (const std::string_view place : kNamed) {
    if (!path.starts_with(place)) continue;
    std::string name = path.substr(place.size());
    const bool single =
        !name.empty() && name != "." && name != ".." && name.find('/') == std::string::npos;
    return single ? name : "";
  }
  return "";
}

std::string place_of(const NamespaceRef& space) {
  return space.path.empty() ? "/proc/" + std::to_string(space.pid) + "/ns/net" : space.path;
}

std::string text_of(const std::string& path) {
  const Result<std::string> text = read_file(path);
  return text ? *text : "";
}

// In place, as a bind mount shows the file and not its name; and only when it changes.
void write_in_place(const std::string& path, const std::string& content) {
  const Result<std::string> old = read_file(path);
  if (old && *old == content) return;
  const UniqueFd fd(open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644));
  if (!fd.valid() || !write_all(fd.get(), content, path)) {
    log::warn(kLog, "cannot write a file path={} error={}", path, std::strerror(errno));
  }
}

void load_hosts_settings(const std::string& directory, SpaceNames& names) {
  names.domainname = text_of(directory + "/domainname");
  names.ipv6 = access((directory + "/no-ipv6").c_str(), F_OK) != 0;
}

// Tells whether the namespace of a directory still exists.
bool is_alive(const std::string& directory, const std::string& key) {
  struct stat found {};
  return stat(text_of(directory + "/netns").c_str(), &found) == 0 &&
         key == std::to_string(found.st_dev) + "-" + std::to_string(found.st_ino);
}

// A container keeps its files when it leaves its last network, but not its addresses.
void remove_own_hosts(const std::string& directory) {
  SpaceNames names;
  load_hosts_settings(directory, names);
  const std::string hostname = text_of(directory + "/hostname");
  names.hostname = hostname.substr(0, hostname.find('\n'));
  for (const std::string& path : {directory + "/hosts", directory + "/hosts.ours"}) {
    write_in_place(path, without_own_hosts(text_of(path), names));
  }
}

}  // namespace

Status save_hosts_settings(const std::string& directory, const SpaceNames& names) {
  const auto save = [&](const char* file, bool wanted, const std::string& text) {
    const std::string path = directory + "/" + file;
    if (wanted) return write_file_atomic(path, text, 0644, Outlives::kProcess);
    unlink(path.c_str());
    return ok_status();
  };
  SHOAL_TRY(save("domainname", !names.domainname.empty(), names.domainname));
  return save("no-ipv6", !names.ipv6, "");
}

std::string resolv_conf_path(const std::string& run_dir, const NamespaceRef& space) {
  return run_dir + "/names/" + key_of(space) + "/resolv.conf.ours";
}

NameFileStore::NameFileStore(Places places) : places_(std::move(places)), thread_("shoal-names") {
  thread_.post([this] { sweep(); });
}

std::string NameFileStore::directory_of(const std::string& key) const {
  return places_.run_dir + "/names/" + key;
}

void NameFileStore::write(const NamespaceRef& space, SpaceNames names) {
  thread_.post([this, space, names = std::move(names)] { write_now(space, names); });
}

void NameFileStore::remove(const NamespaceRef& space) {
  if (keeping_) return;
  thread_.post([this, key = key_of(space)] { remove_now(key); });
}

void NameFileStore::sweep() const {
  std::error_code ignored;
  std::vector<std::string> gone;
  for (const fs::directory_entry& entry :
       fs::directory_iterator(places_.run_dir + "/names", ignored)) {
    const std::string key = entry.path().filename();
    if (!is_alive(entry.path(), key)) gone.push_back(key);
  }
  for (const std::string& key : gone) remove_now(key);
}

void NameFileStore::write_now(const NamespaceRef& space, SpaceNames names) const {
  const std::string directory = directory_of(key_of(space));
  load_hosts_settings(directory, names);
  std::error_code error;
  fs::create_directories(directory, error);
  // Workloads read these files as whoever they are.
  chmod(directory.c_str(), 0755);
  const std::string host = text_of(places_.resolv_conf);
  // A container that starts again has the same directory, and begins afresh.
  const bool same_space = text_of(directory + "/netns") == place_of(space);
  const auto renew = [&](const std::string& path, const std::string& next, const auto& merge) {
    const std::string before = same_space ? text_of(path + ".ours") : "";
    if (before == next) return;
    write_in_place(path, before.empty() ? next : merge(before, text_of(path), next));
    write_in_place(path + ".ours", next);
  };
  renew(directory + "/resolv.conf", render_resolv_conf(names, host), merge_resolv_conf);
  renew(directory + "/hosts", render_hosts(names), merge_hosts);
  write_in_place(directory + "/netns", place_of(space));
  write_in_place(directory + "/hostname", names.hostname.empty() ? "" : names.hostname + "\n");

  const std::string name = name_of(space.path);
  if (name.empty()) return;
  const std::string etc = places_.etc_netns + "/" + name;
  fs::create_directory(places_.etc_netns, error);
  if (fs::create_directory(etc, error)) write_in_place(directory + "/made", "");
  link(etc, "resolv.conf", directory);
  link(etc, "hosts", names.hosts.empty() && names.own.empty() ? "" : directory);
  link(etc, "hostname", names.hostname.empty() ? "" : directory);
}

void NameFileStore::link(const std::string& directory, const char* file,
                         const std::string& target) const {
  const std::string path = directory + "/" + file;
  const std::string wanted = target.empty() ? "" : target + "/" + file;
  std::error_code error;
  const std::string now = fs::read_symlink(path, error);
  if (now == wanted) return;
  if (now.starts_with(places_.run_dir + "/names/")) unlink(path.c_str());
  if (wanted.empty() || symlink(wanted.c_str(), path.c_str()) == 0) return;
  log::info(kLog, "leaving a file unchanged path={} error={}", path, std::strerror(errno));
}

void NameFileStore::remove_now(const std::string& key) const {
  const std::string directory = directory_of(key);
  const std::string name = name_of(text_of(directory + "/netns"));
  if (!name.empty()) {
    const std::string etc = places_.etc_netns + "/" + name;
    for (const char* file : kFiles) {
      std::error_code error;
      const std::string path = etc + "/" + file;
      if (fs::read_symlink(path, error) == directory + "/" + file) unlink(path.c_str());
    }
    // Empty by now, unless somebody put something there.
    if (access((directory + "/made").c_str(), F_OK) == 0) rmdir(etc.c_str());
  }
  std::error_code ignored;
  if (fs::is_symlink(directory, ignored) && is_alive(directory, key)) remove_own_hosts(directory);
  fs::remove_all(directory, ignored);
}

}  // namespace shoal::worker
