// The routes under /secrets and /configs, which differ only in that a config's data is returned.
#include <limits>

#include "api/docker/cluster/common.h"
#include "api/docker/cluster/on_manager.h"
#include "api/view/file_view.h"

namespace shoal::api::docker {
namespace {

// A list of configs has their data, as in Docker, until it holds this much.
constexpr size_t kMaxListedDataBytes = size_t{8} << 20;

struct FileRoutes {
  services::FileKind kind;
  std::string noun;

  Status list(Exchange& exchange) const;
  Status inspect(Exchange& exchange) const;
  Status create(Exchange& exchange) const;
  Status update(Exchange& exchange) const;
  Status remove(Exchange& exchange) const;

  Result<services::File> find(Exchange& exchange, const std::string& reference) const;
  Result<services::File> read_spec(Exchange& exchange) const;
  Error reworded(const Error& error, const std::string& reference) const {
    if (error.code != ErrorClass::kNotFound) return error;
    return not_found(noun + " " + reference + " not found");
  }
};

Result<services::File> FileRoutes::find(Exchange& exchange, const std::string& reference) const {
  control::InspectFileRequest request;
  request.set_kind(kind);
  request.set_file(reference);
  auto found = exchange.call(rpc::kInspectFile, request);
  if (!found) return reworded(found.error(), reference);
  return std::move(*found->mutable_file());
}

Result<services::File> FileRoutes::read_spec(Exchange& exchange) const {
  const JsonInput body = SHOAL_TRY(exchange.json_body());
  services::File file;
  file.set_kind(kind);
  file.set_name(body["Name"].string());
  file.set_data(body["Data"].bytes());
  read_string_map(body["Labels"], *file.mutable_labels());
  file.set_template_driver(body["Templating"]["Name"].string());  // It has no options.
  if (body["Driver"].has_value()) {
    body["Driver"].reject("external secret stores are not supported; send the value as Data");
  }
  SHOAL_TRY(body.status());
  return file;
}

Status FileRoutes::list(Exchange& exchange) const {
  resources::FindFilesRequest request;
  request.mutable_list()->set_kind(kind);
  SHOAL_TRY(exchange.filters(*request.mutable_filters()));
  const auto found = SHOAL_TRY(exchange.call(rpc::kFindFiles, request));
  Value documents = Value::array();
  size_t data_bytes = 0;
  for (const services::File& listed : found.files()) {
    // The backend's list has no data, because all of it would not fit into one message.
    const bool with_data = kind == services::CONFIG && data_bytes < kMaxListedDataBytes;
    const Result<services::File> file = with_data ? find(exchange, listed.id()) : listed;
    if (!file && file.error().code == ErrorClass::kNotFound) continue;
    if (!file) return file.error();
    data_bytes += file->data().size();
    documents.push(cli::docker_file_document(*file));
  }
  return exchange.respond(200, documents);
}

Status FileRoutes::inspect(Exchange& exchange) const {
  const services::File file = SHOAL_TRY(find(exchange, exchange.id()));
  return exchange.respond(200, cli::docker_file_document(file));
}

Status FileRoutes::create(Exchange& exchange) const {
  control::CreateFileRequest request;
  *request.mutable_file() = SHOAL_TRY(read_spec(exchange));
  const auto created = SHOAL_TRY(exchange.call(rpc::kCreateFile, std::move(request)));
  return exchange.respond(201, Value::object({{"ID", created.file().id()}}));
}

Status FileRoutes::update(Exchange& exchange) const {
  control::UpdateFileRequest request;
  request.set_file(exchange.id());
  *request.mutable_wanted() = SHOAL_TRY(read_spec(exchange));
  const uint64_t version = SHOAL_TRY(version_in_query(exchange, noun));
  // The backend takes 0 for any version, whereas no object of Docker's has that version.
  request.mutable_wanted()->set_version(version == 0 ? std::numeric_limits<uint64_t>::max()
                                                     : version);
  const auto updated = exchange.call(rpc::kUpdateFile, std::move(request));
  if (!updated) return reworded(updated.error(), exchange.id());
  return exchange.respond(200);
}

Status FileRoutes::remove(Exchange& exchange) const {
  control::RemoveFileRequest request;
  request.set_kind(kind);
  request.set_file(exchange.id());
  const auto removed = exchange.call(rpc::kRemoveFile, request);
  if (!removed) return reworded(removed.error(), exchange.id());
  return exchange.respond(204);
}

}  // namespace

void add_secret_routes(Router& router) {
  for (const FileRoutes& routes :
       {FileRoutes{services::SECRET, "secret"}, FileRoutes{services::CONFIG, "config"}}) {
    const auto add = [&](const char* method, const char* rest, auto handler) {
      router.add(method, "/" + routes.noun + "s" + rest,
                 swarm_handler(std::bind_front(handler, routes)));
    };
    add("GET", "", &FileRoutes::list);
    add("GET", "/{id}", &FileRoutes::inspect);
    add("POST", "/create", &FileRoutes::create);
    add("POST", "/{id}/update", &FileRoutes::update);
    add("DELETE", "/{id}", &FileRoutes::remove);
  }
}

}  // namespace shoal::api::docker
