#include "cli/client/containers/copy_command.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>

#include <array>
#include <csignal>
#include <filesystem>
#include <future>

#include "base/tar/confined.h"
#include "base/tar/extract.h"
#include "base/tar/pack.h"
#include "base/types/error_reason.h"
#include "cli/client/containers/node_answer.h"
#include "cli/client/remote/ssh_relay.h"
#include "proto/archives.pb.h"

namespace shoal::cli {
namespace {

// An argument: CONTAINER:PATH, or a local path.
struct CopyOperand {
  explicit CopyOperand(const std::string& text) : path(text) {
    const size_t colon = text.find(':');
    if (colon == text.npos || text.starts_with('/') || text.starts_with('.')) return;
    container = text.substr(0, colon);
    path = text.substr(colon + 1);
  }

  std::string container;
  std::string path;
};

// The directory that receives a copy, and the copy's name there. An empty name keeps the source's.
struct CopyPlacement {
  std::string directory;
  std::string name;
};

// `mode` is that of the destination, or 0 if it does not exist.
Result<CopyPlacement> place_copy(bool source_is_directory, const tar::CopyPath& destination,
                                 uint32_t mode) {
  const std::string quoted = tar::quote_path(destination.clean);
  if (S_ISDIR(mode)) return CopyPlacement{destination.clean, ""};
  if (mode != 0 && !S_ISREG(mode)) {
    return invalid_argument("destination " + quoted + " must be a directory or a regular file");
  }
  if (mode != 0 && source_is_directory) {
    return invalid_argument("cannot copy a directory to the file " + quoted);
  }
  if (destination.is_directory && !source_is_directory) {
    return not_found("no such directory: " + quoted);
  }
  const std::filesystem::path path(destination.clean);
  return CopyPlacement{path.parent_path(), path.filename()};
}

Result<tar::CopyPath> local_copy_path(const std::string& path) {
  if (path.starts_with('/')) return tar::CopyPath::parse(path);
  std::error_code error;
  const std::string current = std::filesystem::current_path(error);
  if (error) return not_found("cannot find the current directory: " + error.message());
  return tar::CopyPath::parse(current + "/" + path);
}

Status write_fully(int file, std::string_view data, const char* name) {
  while (!data.empty()) {
    const ssize_t size = write(file, data.data(), data.size());
    if (size < 0 && errno != EAGAIN) return tar::file_error("write to", name);
    pollfd writable{file, POLLOUT, 0};
    if (size < 0) poll(&writable, 1, -1);
    data.remove_prefix(static_cast<size_t>(std::max<ssize_t>(size, 0)));
  }
  return ok_status();
}

archives::PathRequest path_request_of(const std::string& container, const std::string& path) {
  archives::PathRequest request;
  request.set_container(container);
  request.set_path(path);
  return request;
}

// Extracts what `call` sends after its first message, which had `source`.
Status extract_download(auto& call, const archives::PathStat& source, const std::string& name,
                        const std::string& to, bool set_owners) {
  tar::CopyPath destination = SHOAL_TRY(local_copy_path(to));
  const UniqueFd host(open("/", O_PATH | O_DIRECTORY | O_CLOEXEC));
  destination.clean = SHOAL_TRY(tar::resolve_links(host.get(), destination.clean));
  struct stat found{};
  if (stat(destination.clean.c_str(), &found) != 0 && errno != ENOENT) {
    return tar::file_error("copy to", to);
  }
  const CopyPlacement place =
      SHOAL_TRY(place_copy(S_ISDIR(source.mode()), destination, found.st_mode));
  const UniqueFd root(open(place.directory.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  if (!root.valid()) return tar::file_error("copy to the directory", place.directory);
  const auto top_of = [](const std::string& text) {
    return text == "." || text == "/" ? "" : text;
  };
  tar::ExtractOptions options;
  options.keep_types = true;
  options.set_owners = set_owners;
  options.old_top = top_of(source.name());
  options.new_top = place.name.empty() ? top_of(name) : place.name;
  archives::ArchiveChunk chunk;
  const tar::Source receive = [&]() -> Result<std::string_view> {
    if (!SHOAL_TRY(call.receive(chunk))) return std::string_view();
    return std::string_view(chunk.data());
  };
  return tar::extract(root.get(), receive, options);
}

// `call` is a Call or a NodeAnswer.
Status take_download(auto call, const CopyCommand& command, const CopyOperand& from,
                     const std::string& to) {
  archives::ArchiveChunk chunk;
  if (!SHOAL_TRY(call.receive(chunk))) return internal_error("the daemon sent no archive");
  if (to != "-") {
    return extract_download(call, chunk.stat(), tar::CopyPath::parse(from.path).name, to,
                            command.archive);
  }
  if (isatty(STDOUT_FILENO) != 0) {
    return invalid_argument("cannot write an archive to a terminal: redirect standard output");
  }
  while (SHOAL_TRY(call.receive(chunk))) {
    SHOAL_TRY(write_fully(STDOUT_FILENO, chunk.data(), "standard output"));
  }
  return ok_status();
}

Status copy_from_container(Client& client, const CopyCommand& command, const CopyOperand& from,
                           const std::string& to) {
  archives::PathRequest request = path_request_of(from.container, from.path);
  if (command.follow_link) {
    const archives::PathStat link = SHOAL_TRY(client.call(kStatPath, request, kForEver));
    if (S_ISLNK(link.mode())) request.set_path(link.link_target());
  }
  if (client.node().empty()) {
    Call call = SHOAL_TRY(client.open_stream(kGetArchive, request));
    return take_download(std::move(call), command, from, to);
  }
  NodeAnswer answer =
      SHOAL_TRY(NodeAnswer::call(client, kGetArchive.name, request, from.container, kForEver));
  return take_download(std::move(answer), command, from, to);
}

// The daemon reads the archive from `input`, which is closed at the end.
Status put_archive(Client& client, archives::PutArchiveRequest request, UniqueFd input) {
  if (!client.node().empty()) {
    NodeAnswer answer = SHOAL_TRY(
        NodeAnswer::call(client, kPutArchive.name, request, request.container(), kForEver));
    archives::PutArchiveResponse response;
    return answer.finish_upload(std::move(input), response);
  }
  OfferedFile offered;
  request.set_path(SHOAL_TRY(offered.open(std::move(input))));
  SHOAL_TRY(client.call(kPutArchive, request, kForEver));
  return ok_status();
}

// Sends the archive that `produce` writes to its sink.
Status upload_archive(Client& client, const archives::PutArchiveRequest& request,
                      const std::function<Status(const tar::Sink&)>& produce) {
  std::signal(SIGPIPE, SIG_IGN);
  std::array<int, 2> ends{};
  if (pipe2(ends.data(), O_CLOEXEC) != 0) return tar::file_error("create", "a pipe");
  UniqueFd writer(ends[1]);
  auto answer = std::async(std::launch::async,
                           [&] { return put_archive(client, request, UniqueFd(ends[0])); });
  bool refused = false;
  Status produced = produce([&](std::string_view data) {
    Status written = write_fully(writer.get(), data, "the daemon");
    refused = !written;
    return written;
  });
  writer = UniqueFd();
  const Status answered = answer.get();
  return !produced && !refused ? produced : answered;
}

Status forward_standard_input(const tar::Sink& sink) {
  std::vector<char> chunk(64U << 10);
  while (true) {
    pollfd readable{STDIN_FILENO, POLLIN, 0};
    poll(&readable, 1, -1);
    const ssize_t size = read(STDIN_FILENO, chunk.data(), chunk.size());
    if (size < 0) return tar::file_error("read", "standard input");
    if (size == 0) return ok_status();
    SHOAL_TRY(sink({chunk.data(), static_cast<size_t>(size)}));
  }
}

Status copy_to_container(Client& client, const CopyCommand& command, const std::string& from,
                         const CopyOperand& to) {
  tar::CopyPath destination = tar::CopyPath::parse(to.path);
  auto found = client.call(kStatPath, path_request_of(to.container, to.path), kForEver);
  if (found && S_ISLNK(found->mode())) {
    destination.clean = found->link_target();
    found = client.call(kStatPath, path_request_of(to.container, destination.clean), kForEver);
  }
  const bool is_new = !found && found.error().reason == ErrorReason::kNoSuchFile;
  if (!found && (!is_new || from == "-")) return found.error();
  archives::PutArchiveRequest request;
  request.set_container(to.container);
  request.set_keep_types(true);
  request.set_use_container_user(command.archive);
  if (from == "-") {
    if (isatty(STDIN_FILENO) != 0) {
      return invalid_argument("no archive to read: redirect standard input");
    }
    request.set_directory(destination.clean);
    return upload_archive(client, request, forward_standard_input);
  }
  const tar::CopyPath source = SHOAL_TRY(local_copy_path(from));
  const int flags = source.is_directory ? O_DIRECTORY : command.follow_link ? 0 : O_NOFOLLOW;
  const UniqueFd top(open(source.clean.c_str(), O_PATH | O_CLOEXEC | flags));
  struct stat own{};
  if (!top.valid() || fstat(top.get(), &own) != 0) return tar::file_error("open", from);
  if (S_ISSOCK(own.st_mode) || tar::is_kernel_interface(top.get())) {
    return invalid_argument("cannot copy " + tar::quote_path(from) +
                            ": it is a socket, or on a file system such as /proc or /sys");
  }
  const CopyPlacement place =
      SHOAL_TRY(place_copy(S_ISDIR(own.st_mode), destination, is_new ? 0 : found->mode()));
  request.set_directory(place.directory);
  return upload_archive(client, request, [&](const tar::Sink& sink) {
    return tar::pack(top.get(), place.name.empty() ? source.name : place.name, sink);
  });
}

}  // namespace

Status execute_copy_command(Client& client, const CopyCommand& command) {
  const CopyOperand from(command.source);
  const CopyOperand to(command.destination);
  if (from.path.empty() || to.path.empty()) {
    return invalid_argument("the source and the destination both need a path");
  }
  if (from.container.empty() == to.container.empty()) {
    return invalid_argument(from.container.empty()
                                ? "must specify at least one container source: use CONTAINER:PATH"
                                : "copying between containers is not supported: pipe `shoal cp "
                                  "SOURCE -` into `shoal cp - DESTINATION`");
  }
  return to.container.empty() ? copy_from_container(client, command, from, to.path)
                              : copy_to_container(client, command, from.path, to);
}

}  // namespace shoal::cli
