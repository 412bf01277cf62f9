#include "cli/client/storage/storage_commands.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <iostream>

#include "api/view/container_view.h"
#include "base/codec/unicode.h"
#include "base/runtime/files.h"
#include "base/runtime/standard_streams.h"
#include "cli/client/filters.h"
#include "cli/client/registries/registry_commands.h"
#include "cli/client/storage/cluster_prune.h"
#include "cli/client/storage/disk_usage.h"
#include "proto/images.pb.h"

namespace shoal::cli {
namespace {

Error save_failure(const std::string& path) {
  const int code = errno;
  const std::string message = "cannot write " + path + ": " + std::strerror(code);
  if (code == ENOENT) return not_found(message);
  if (code == EACCES || code == EPERM) return permission_denied(message);
  return code == ENOSPC || code == EDQUOT ? resource_exhausted(message) : internal_error(message);
}

// `name` is the destination as errors call it.
Status receive_image_archive(const Client& client, const SaveCommand& command, int to,
                             const std::string& name) {
  if (isatty(to) == 1) {
    return invalid_argument("refusing to save to a terminal: use --output, or redirect the output");
  }
  images::SaveImagesRequest request;
  request.mutable_images()->Assign(command.images.begin(), command.images.end());
  Call call = SHOAL_TRY(Call::open(client.socket(), kSaveImages.name, kForEver));
  call.send(request);
  call.end();
  images::ArchiveChunk chunk;
  while (SHOAL_TRY(call.receive(chunk))) {
    if (!write_all(to, chunk.data(), name)) return save_failure(name);
  }
  return ok_status();
}

// A regular file gets its name only when it is complete. A device or a pipe is written directly.
Status save_images_to_file(const Client& client, const SaveCommand& command) {
  const std::string& name = command.output;
  std::error_code error;
  if (std::filesystem::exists(name, error) && !std::filesystem::is_regular_file(name, error)) {
    const UniqueFd device(::open(name.c_str(), O_WRONLY | O_CLOEXEC | O_NOCTTY));
    if (!device.valid()) return save_failure(name);
    return receive_image_archive(client, command, device.get(), name);
  }
  // The file that a symbolic link names is replaced, not the link.
  std::string path = std::filesystem::canonical(name, error);
  if (error) path = name;
  std::string partial = path + ".partial-XXXXXX";
  const UniqueFd file(mkostemp(partial.data(), O_CLOEXEC));
  if (!file.valid()) return save_failure(name);
  Status saved = receive_image_archive(client, command, file.get(), name);
  if (saved && (fsync(file.get()) != 0 || ::rename(partial.c_str(), path.c_str()) != 0)) {
    saved = save_failure(name);
  }
  if (!saved) unlink(partial.c_str());
  return saved;
}

std::string push_step_line(const images::PushProgress& progress) {
  constexpr size_t kShortLayerDigits = 12;
  const std::string layer =
      progress.layer().substr(progress.layer().find(':') + 1, kShortLayerDigits);
  switch (progress.step()) {
    case images::PushProgress::STARTED:
      return "The push refers to repository [" + progress.repository() + "]\n";
    case images::PushProgress::LAYER_PREPARING:
      return layer + ": Preparing\n";
    case images::PushProgress::LAYER_PUSHED:
      return layer + ": Pushed\n";
    case images::PushProgress::RETRYING:
      return "Retrying: " + progress.reason() + "\n";
    case images::PushProgress::TAG_PUSHED:
      return progress.tag() + ": digest: " + progress.digest() +
             " size: " + std::to_string(progress.manifest_bytes()) + "\n";
    default:
      return "";
  }
}

Filters image_prune_filters(Filters filters, bool all) {
  if (all) {
    resources::Filter& filter = *filters.Add();
    filter.set_key("dangling");
    filter.set_value("false");
  }
  return filters;
}

// Runs prunes, and appends what they removed to the output even if one of them then fails.
class Pruner {
 public:
  Pruner(Client& client, const Filters& filters, std::string& out) : client_(client), out_(out) {
    *request_.mutable_filters() = filters;
    request_.set_keep_named(true);
  }

  Status containers() { return objects(kPruneContainers, "Containers", true); }
  Status networks() { return objects(kPruneNetworks, "Networks", false); }
  Status anonymous_volumes() { return objects(kPruneVolumes, "Volumes", false); }

  Status images(bool all) {
    resources::PruneRequest request = request_;
    *request.mutable_filters() = image_prune_filters(request_.filters(), all);
    std::string lines;
    Status status = client_.each(kPruneImages, request, kForEver, [&](const auto& removal) {
      lines += removal_lines(removal);
      reclaimed_ += removal.bytes();
    });
    add_section("Images", lines);
    return status;
  }

  Status build_cache() {
    images::PruneBuildCacheRequest request;
    *request.mutable_filters() = request_.filters();
    reclaimed_ += SHOAL_TRY(client_.call(kPruneBuildCache, request, kForEver)).bytes();
    return ok_status();
  }

  Status conclude(Status status) {
    if (status || reclaimed_ > 0) out_ += "Total reclaimed space: " + rough_size(reclaimed_) + "\n";
    return status;
  }

 private:
  Status objects(const Method<resources::PruneRequest, resources::Pruned>& method, const char* kind,
                 bool by_id) {
    std::string lines;
    Status status = client_.each(method, request_, kForEver, [&](const resources::Pruned& each) {
      lines += (by_id ? each.id() : each.name()) + "\n";
      reclaimed_ += each.bytes();
    });
    add_section(kind, lines);
    return status;
  }

  void add_section(const std::string& kind, const std::string& lines) {
    if (!lines.empty()) out_ += "Deleted " + kind + ":\n" + lines + "\n";
  }

  Client& client_;
  std::string& out_;
  resources::PruneRequest request_;
  uint64_t reclaimed_ = 0;
};

// Reports a wrong key before the question, and before any part of `system prune` has run.
Result<Filters> checked_prune_filters(const PruneFlags& flags, const std::string& extra_key = "") {
  Filters filters = SHOAL_TRY(parse_filters(flags.filters));
  for (const resources::Filter& filter : filters) {
    const std::string& key = filter.key();
    if (key == "label" || key == "label!" || key == "until") continue;
    if (!extra_key.empty() && key == extra_key) continue;
    return invalid_argument("invalid filter \"" + key + "\"; valid keys: " +
                            (extra_key.empty() ? "" : extra_key + ", ") + "label, label!, until");
  }
  return filters;
}

bool prune_confirmed(const PruneFlags& flags, std::string warning) {
  if (!flags.filters.empty()) warning += "\nOnly objects that match these filters are removed:";
  for (const std::string& filter : flags.filters) warning += "\n  - " + filter;
  return flags.force || confirmed(warning.c_str());
}

std::string pruned_images_text(bool all) {
  return all ? "all images that no container uses" : "all dangling images";
}

class StorageExecutor {
 public:
  StorageExecutor(Client& client, const Output& output, std::string& out)
      : client_(client), output_(output), out_(out) {}

  Status operator()(const TagCommand& command) {
    images::TagImageRequest request;
    request.set_image(command.image);
    request.set_name(command.name);
    SHOAL_TRY(client_.call(kTagImage, request));
    return ok_status();
  }

  Status operator()(const SaveCommand& command) {
    if (!command.output.empty() && command.output != "-") {
      return save_images_to_file(client_, command);
    }
    return receive_image_archive(client_, command, STDOUT_FILENO, "the standard output");
  }

  Status operator()(const PushCommand& command) {
    const std::string& name = command.name;
    if (command.all_tags && name.find(':', name.rfind('/') + 1) != name.npos) {
      return invalid_argument("cannot use a tag with --all-tags: remove the tag or the flag");
    }
    images::PushImageRequest request;
    request.set_name(name);
    request.set_all_tags(command.all_tags);
    request.set_insecure(command.insecure);
    *request.mutable_auth() = stored_registry_login(name, "pushing");
    std::string repository;
    return client_.each(kPushImage, request, kForEver, [&](const images::PushProgress& progress) {
      if (repository.empty()) repository = progress.repository();
      if (!output_.quiet) {
        std::cout << escape_text(push_step_line(progress));
        (void)flush_standard_output();
      } else if (progress.step() == images::PushProgress::TAG_PUSHED) {
        out_ += repository + ":" + progress.tag() + "\n";
      }
    });
  }

  Status operator()(const CommitCommand& command) {
    images::CommitContainerRequest request;
    request.set_container(command.container);
    request.set_name(command.name);
    request.set_author(command.author);
    request.set_comment(command.message);
    request.mutable_changes()->Assign(command.changes.begin(), command.changes.end());
    request.set_no_pause(!command.pause);
    out_ += SHOAL_TRY(client_.call(kCommitContainer, request, kForEver)).image_id() + "\n";
    return ok_status();
  }

  Status operator()(const ContainerPruneCommand& command) {
    Pruner pruner(client_, SHOAL_TRY(checked_prune_filters(command)), out_);
    if (!prune_confirmed(command, "This will remove all stopped containers.")) return ok_status();
    return pruner.conclude(pruner.containers());
  }

  Status operator()(const ImagePruneCommand& command) {
    const Filters filters = SHOAL_TRY(checked_prune_filters(command, "dangling"));
    const bool all =
        command.all_images || std::ranges::any_of(filters, [](const auto& each) {
          return each.key() == "dangling" && (each.value() == "false" || each.value() == "0");
        });
    const std::string where =
        command.cluster ? " on every node, unless a service or its rollback needs them" : "";
    if (!prune_confirmed(command, "This will remove " + pruned_images_text(all) + where + ".")) {
      return ok_status();
    }
    if (command.cluster) {
      return prune_cluster_images(client_, image_prune_filters(filters, all), out_);
    }
    Pruner pruner(client_, filters, out_);
    return pruner.conclude(pruner.images(all));
  }

  Status operator()(const SystemPruneCommand& command) {
    const Filters filters = SHOAL_TRY(checked_prune_filters(command));
    const auto is_until = [](const auto& each) { return each.key() == "until"; };
    if (command.volumes && std::ranges::any_of(filters, is_until)) {
      return invalid_argument(
          "cannot use the filter \"until\" with --volumes, because volumes are not pruned by age: "
          "omit --volumes");
    }
    std::string warning =
        "This will remove:\n  - all stopped containers\n  - all custom networks that no container "
        "or service uses\n";
    if (command.volumes) warning += "  - all anonymous volumes that no container uses\n";
    if (!prune_confirmed(command, warning + "  - " + pruned_images_text(command.all_images) +
                                      "\n  - the build cache")) {
      return ok_status();
    }
    // The containers go first, because they keep everything else in use.
    Pruner pruner(client_, filters, out_);
    Status status = pruner.containers();
    if (status) status = pruner.networks();
    if (status && command.volumes) status = pruner.anonymous_volumes();
    if (status) status = pruner.images(command.all_images);
    if (status) status = pruner.build_cache();
    return pruner.conclude(status);
  }

  Status operator()(const DiskUsageCommand& command) {
    images::DiskUsageRequest request;
    request.set_images(true);
    request.set_containers(true);
    request.set_volumes(true);
    request.set_build_cache(true);
    const images::DiskUsage usage = SHOAL_TRY(client_.call(kMeasureDiskUsage, request, kForEver));
    out_ += SHOAL_TRY(command.verbose ? disk_usage_details(usage, wall_now())
                                      : disk_usage_summary(usage, output_.format));
    return ok_status();
  }

 private:
  Client& client_;
  const Output& output_;
  std::string& out_;
};

}  // namespace

Status execute_storage_command(Client& client, const Output& output, const StorageCommand& command,
                               std::string& out) {
  return std::visit(StorageExecutor(client, output, out), command);
}

}  // namespace shoal::cli
