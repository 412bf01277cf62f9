#include "cli/client/services/file_commands.h"

#include <cstring>
#include <fstream>
#include <iostream>

#include "api/view/file_view.h"
#include "api/view/released_shapes.h"
#include "base/types/error_reason.h"
#include "cli/client/filters.h"
#include "cli/client/services/service_follow.h"
#include "cli/render/render.h"
#include "model/files.h"

namespace shoal::cli {
namespace {

// More than managers take; their refusal says how much that is.
constexpr size_t kMostRead = 2U << 20;
constexpr int kMaxTries = 5;  // of an update, while other clients change the same file

const std::vector<Column> kColumns = {{"ID", "{{.ID}}"},
                                      {"NAME", "{{.Name}}"},
                                      {"CREATED", "{{.CreatedAt}}"},
                                      {"UPDATED", "{{.UpdatedAt}}"}};

services::FileKind kind_of(bool config) { return config ? services::CONFIG : services::SECRET; }

Result<std::string> read_content(const std::string& path) {
  std::ifstream file;
  if (path != "-") {
    file.open(path, std::ios::binary);
    if (!file) return not_found("cannot read " + path + ": " + std::strerror(errno));
  }
  std::istream& in = path == "-" ? std::cin : file;
  std::string out(kMostRead, '\0');
  in.read(out.data(), static_cast<std::streamsize>(out.size()));
  if (in.bad()) return invalid_argument("cannot read " + path + ": expected a readable file");
  out.resize(static_cast<size_t>(in.gcount()));
  if (out.size() < kMostRead) return out;
  return invalid_argument(
      path + " is too large: the limit is 500 KiB for a secret and 1000 KiB for a config");
}

class Executor {
 public:
  Executor(Client& client, const Output& output, std::string& out)
      : client_(client), output_(output), out_(out) {}

  Status operator()(const FileCreateCommand& command) {
    control::CreateFileRequest request;
    services::File& file = *request.mutable_file();
    file.set_kind(kind_of(command.config));
    file.set_name(command.name);
    file.mutable_labels()->insert(command.labels.begin(), command.labels.end());
    file.set_data(SHOAL_TRY(read_content(command.path)));
    file.set_template_driver(command.template_driver);
    out_ += SHOAL_TRY(client_.call(kCreateFile, request)).file().id() + "\n";
    return ok_status();
  }

  Status operator()(const FileUpdateCommand& command) {
    const std::string data = SHOAL_TRY(read_content(command.path));
    const services::File before = SHOAL_TRY(inspect(command.config, command.name));
    const auto response = SHOAL_TRY(replace_data(before, data));
    const uint64_t version = data_version_of(response.file());
    out_ += before.name() +
            (version == data_version_of(before) ? " is unchanged at" : " is now at") + " version " +
            std::to_string(version) + "\n";
    for (const std::string& job : response.jobs()) {
      out_ += "Job " + job + " gets this version when it next runs\n";
    }
    // The services are updated concurrently, so one that fails must not hide the others.
    ErrorList errors;
    for (const std::string& service : response.services()) {
      out_ += "Updating service " + service + "\n";
      if (command.detach) continue;
      const Status converged = follow_service(client_, output_, service, false, out_);
      if (!converged) errors.add(converged.error().wrap("service " + service));
    }
    return errors.empty() ? ok_status() : Status(errors.join());
  }

  Status operator()(const FileListCommand& command) {
    control::ListFilesRequest request;
    request.set_kind(kind_of(command.config));
    const auto response =
        SHOAL_TRY(list_filtered(client_, kListFiles, kFindFiles, request, command.filters));
    const WallTime now = wall_now();
    Value::Array rows;
    for (const services::File& file : response.files()) rows.push_back(file_row(file, now));
    if (!output_.json) rows = sorted_by("Name", rows);
    if (output_.json) {
      out_ += Value(rows).json(4) + "\n";
    } else {
      out_ += SHOAL_TRY(render_list(output_.quiet ? "{{.ID}}" : output_.format, kColumns, rows));
    }
    return ok_status();
  }

  Status operator()(const FileInspectCommand& command) {
    Value::Array items;
    for (const std::string& name : command.names) {
      const services::File file = SHOAL_TRY(inspect(command.config, name));
      if (command.pretty) {
        out_ += (out_.empty() ? "" : "\n") + file_text(file);
      } else {
        items.push_back(file_document(file));
      }
    }
    if (!command.pretty) out_ += SHOAL_TRY(render_inspect(output_.format, items));
    return ok_status();
  }

  Status operator()(const FileRemoveCommand& command) {
    ErrorList errors;
    for (const std::string& name : command.names) {
      control::RemoveFileRequest request;
      request.set_kind(kind_of(command.config));
      request.set_file(name);
      const auto removed = client_.call(kRemoveFile, request);
      if (removed) {
        out_ += name + "\n";
      } else {
        errors.add(removed.error());
      }
    }
    return errors.empty() ? ok_status() : Status(errors.join());
  }

 private:
  Result<services::File> inspect(bool config, const std::string& name) {
    control::InspectFileRequest request;
    request.set_kind(kind_of(config));
    request.set_file(name);
    return SHOAL_TRY(client_.call(kInspectFile, request)).file();
  }

  // The request repeats the labels, so it is made again if the file has changed in between.
  Result<control::UpdateFileResponse> replace_data(services::File file, const std::string& data) {
    for (int tries = 1;; ++tries) {
      control::UpdateFileRequest request;
      request.set_file(file.id());
      request.set_replace_data(true);
      *request.mutable_wanted() = file;
      request.mutable_wanted()->set_data(data);
      auto updated = client_.call(kUpdateFile, request);
      if (updated || updated.error().reason != ErrorReason::kOutOfSequence || tries == kMaxTries) {
        return updated;
      }
      file = SHOAL_TRY(inspect(file.kind() == services::CONFIG, file.id()));
    }
  }

  Client& client_;
  const Output& output_;
  std::string& out_;
};

}  // namespace

Status execute_file_command(Client& client, const Output& output, const FileCommand& command,
                            std::string& out) {
  return std::visit(Executor(client, output, out), command);
}

}  // namespace shoal::cli
