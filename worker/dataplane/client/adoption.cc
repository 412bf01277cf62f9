#include "worker/dataplane/client/adoption.h"

#include <fcntl.h>
#include <sys/socket.h>

#include <cerrno>
#include <fstream>

#include "base/runtime/log.h"
#include "vxlan/netlink/errno_error.h"
#include "worker/dataplane/wire/codec.h"

namespace shoal::worker::dataplane {
namespace {

constexpr char kAdoptionLog[] = "dataplane_process";
// The process's main thread answers, and never waits for a part.
constexpr int kHelloMilliseconds = 3000;

Result<UniqueFd> connect_in(const std::string& run_dir) {
  const UniqueFd directory(open(run_dir.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  UniqueFd socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  const sockaddr_un address = socket_address_in(directory.get());
  if (connect(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) {
    return vxlan::errno_error(errno, "connect to " + run_dir + "/" + kSocketName);
  }
  return socket;
}

// Events that follow the greeting are dropped, because no part has a client yet.
Result<Hello> greet(Connection& connection) {
  pollfd polled = connection.to_poll();
  poll(&polled, 1, kHelloMilliseconds);
  std::vector<Frame> frames;
  const Status open = connection.exchange(frames);
  if (frames.empty() && !open) return open.error();
  if (frames.empty() || frames[0].kind != FrameKind::kHello) {
    return deadline_exceeded("it does not answer");
  }
  connection.send({.payload = {encode(Hello{})}});
  return decode<Hello>(frames[0].payload.bytes);
}

// A package replaces a library by renaming a new file over it, and the kernel then shows the mapped
// file as deleted.
bool maps_replaced_library(pid_t pid) {
  std::ifstream maps("/proc/" + std::to_string(pid) + "/maps");
  for (std::string line; std::getline(maps, line);) {
    const bool is_library = line.find(".so", line.rfind('/')) != line.npos;
    if (is_library && line.ends_with(" (deleted)")) return true;
  }
  return false;
}

}  // namespace

Result<UniqueFd> open_program(const std::string& path) {
  const UniqueFd opened(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  // The child's standard descriptors and its socket must not replace this one.
  UniqueFd program(opened.valid() ? fcntl(opened.get(), F_DUPFD_CLOEXEC, kFirstConnection + 1)
                                  : -1);
  if (program.valid()) return program;
  // Callers take kNotFound for a network or an endpoint that is gone.
  return internal_error(vxlan::errno_error(errno, "open " + path).message);
}

std::optional<Adopted> adopt(const std::string& run_dir, int program, int wake,
                             const std::function<void()>& before_kill) {
  Result<std::optional<Child>> found = Child::find(run_dir);
  if (!found)
    log::warn(kAdoptionLog, "cannot adopt shoal-dataplane error={}", found.error().message);
  if (!found || !*found) return {};
  Child& child = **found;
  Result<UniqueFd> socket = connect_in(run_dir);
  const auto connection = socket ? std::make_shared<Connection>(std::move(*socket), wake) : nullptr;
  const Result<Hello> hello = connection ? greet(*connection) : socket.error();
  if (hello && hello->busy) return {};
  if (hello && hello->version == kProtocolVersion && child.runs(program) &&
      !maps_replaced_library(child.pid())) {
    log::info(kAdoptionLog, "adopted shoal-dataplane pid={}", child.pid());
    return Adopted{std::move(child), connection, hello->net_admin};
  }
  log::info(kAdoptionLog, "replacing shoal-dataplane pid={} reason={}", child.pid(),
            hello ? "its program or a library has changed" : hello.error().message);
  if (before_kill) before_kill();
  if (const auto killed = child.kill(); !killed) {
    log::warn(kAdoptionLog, "cannot stop shoal-dataplane error={}", killed.error().message);
  }
  Child::remove_files(run_dir);
  return {};
}

}  // namespace shoal::worker::dataplane
