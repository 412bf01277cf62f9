#include "api/docker/archives/routes.h"

#include <sys/stat.h>

#include "api/docker/containers/lookup.h"
#include "base/codec/text.h"
#include "base/types/error_reason.h"
#include "proto/archives.pb.h"

namespace shoal::api::docker {
namespace {

// Returns the bits of Go's os.FileMode.
uint32_t go_file_mode(uint32_t mode) {
  constexpr std::pair<uint32_t, uint32_t> kTypes[] = {
      {S_IFDIR, 1U << 31}, {S_IFLNK, 1U << 27},  {S_IFBLK, 1U << 26},
      {S_IFIFO, 1U << 25}, {S_IFSOCK, 1U << 24}, {S_IFCHR, 1U << 26 | 1U << 21}};
  constexpr std::pair<uint32_t, uint32_t> kFlags[] = {
      {S_ISUID, 1U << 23}, {S_ISGID, 1U << 22}, {S_ISVTX, 1U << 20}};
  uint32_t out = mode & 0777U;
  for (const auto& [type, bits] : kTypes) out |= (mode & S_IFMT) == type ? bits : 0;
  for (const auto& [flag, bit] : kFlags) out |= (mode & flag) != 0 ? bit : 0;
  return out;
}

void set_stat_header(Exchange& exchange, const archives::PathStat& stat) {
  const std::string json = Value::object({{"name", stat.name()},
                                          {"size", stat.size()},
                                          {"mode", go_file_mode(stat.mode())},
                                          {"mtime", to_rfc3339({stat.modified_at()})},
                                          {"linkTarget", stat.link_target()}})
                               .json();
  exchange.set_header("X-Docker-Container-Path-Stat", to_base64(as_bytes(json)));
}

std::string container_name(const Exchange& exchange) {
  return exchange.id().substr(exchange.id().starts_with('/') ? 1 : 0);
}

// A missing file is kNotFound too, and keeps its message.
Status with_docker_words(const Exchange& exchange, const Status& status) {
  if (status || status.error().reason != ErrorReason::kNoSuchContainer) return status;
  return no_such_container(exchange.id());
}

Result<archives::PathRequest> path_request(const Exchange& exchange) {
  archives::PathRequest request;
  request.set_container(container_name(exchange));
  request.set_path(exchange.query("path"));
  if (request.path().empty()) return invalid_argument("bad parameter: path cannot be empty");
  return request;
}

archives::ContainerRequest container_request(const Exchange& exchange) {
  archives::ContainerRequest request;
  request.set_container(container_name(exchange));
  return request;
}

Status head_archive(Exchange& exchange) {
  const archives::PathRequest request = SHOAL_TRY(path_request(exchange));
  set_stat_header(exchange, SHOAL_TRY(exchange.call(rpc::kStatPath, request, rpc::kNoDeadline)));
  return exchange.respond(200);
}

Status write_chunk(Exchange& exchange, const char* type, const archives::ArchiveChunk& chunk) {
  if (chunk.has_stat()) set_stat_header(exchange, chunk.stat());
  if (!exchange.has_responded()) SHOAL_TRY(exchange.begin_stream(type));
  return chunk.data().empty() ? ok_status() : exchange.write(chunk.data());
}

Status get_archive(Exchange& exchange) {
  const archives::PathRequest request = SHOAL_TRY(path_request(exchange));
  return exchange.stream(rpc::kGetArchive, request,
                         std::bind_front(write_chunk, std::ref(exchange), "application/x-tar"));
}

Status export_container(Exchange& exchange) {
  return exchange.stream(
      rpc::kExportContainer, container_request(exchange),
      std::bind_front(write_chunk, std::ref(exchange), "application/octet-stream"));
}

Status put_archive(Exchange& exchange) {
  const archives::PathRequest destination = SHOAL_TRY(path_request(exchange));
  archives::PutArchiveRequest request;
  request.set_container(destination.container());
  request.set_directory(destination.path());
  request.set_keep_types(exchange.query_bool("noOverwriteDirNonDir"));
  request.set_use_container_user(exchange.query_bool("copyUIDGID"));
  SHOAL_TRY(exchange.upload(rpc::kPutArchive, std::move(request)));
  return exchange.respond(200);
}

Status get_changes(Exchange& exchange) {
  bool first = true;
  const auto send = [&](const archives::ChangeBatch& batch) -> Status {
    std::string text = exchange.has_responded() ? "" : "[";
    if (!exchange.has_responded()) SHOAL_TRY(exchange.begin_stream("application/json"));
    for (const archives::Change& change : batch.changes()) {
      if (!std::exchange(first, false)) text += ',';
      text += Value::object({{"Path", change.path()}, {"Kind", int{change.kind()}}}).json();
    }
    return text.empty() ? ok_status() : exchange.write(text);
  };
  SHOAL_TRY(exchange.stream(rpc::kListChanges, container_request(exchange), send));
  return exchange.write("]\n");
}

}  // namespace

void add_archives_routes(Router& router) {
  const auto add = [&router](const char* method, const char* pattern, Status (*serve)(Exchange&)) {
    router.add(method, pattern, [serve](Exchange& exchange) {
      return with_docker_words(exchange, serve(exchange));
    });
  };
  add("HEAD", "/containers/{id}/archive", head_archive);
  add("GET", "/containers/{id}/archive", get_archive);
  add("PUT", "/containers/{id}/archive", put_archive);
  add("GET", "/containers/{id}/export", export_container);
  add("GET", "/containers/{id}/changes", get_changes);
}

}  // namespace shoal::api::docker
