#include "cli/commands/storage_parse.h"

#include <memory>

#include "cli/commands/option_kinds.h"

namespace shoal::cli {
namespace {

template <typename T>
std::pair<CLI::App*, std::shared_ptr<T>> add_storage_leaf(CLI::App& parent, Invocation& invocation,
                                                          const char* name, const char* help) {
  auto command = std::make_shared<T>();
  CLI::App* const app = parent.add_subcommand(name, help);
  app->callback([&invocation, command] { invocation.command = StorageCommand(*command); });
  return {app, command};
}

// add_spellings() describes the group later.
CLI::App& storage_group(CLI::App& root, const std::string& name) {
  const auto found = root.get_subcommands([&](CLI::App* each) { return each->check_name(name); });
  return found.empty() ? *root.add_subcommand(name) : *found.front();
}

void add_prune_flags(CLI::App* app, PruneFlags& flags, const std::string& keys) {
  app->add_flag("-f,--force", flags.force, "Do not prompt for confirmation");
  add_repeatable(app, "--filter", flags.filters,
                 "Filter by KEY=VALUE (keys: " + keys + "); repeatable");
}

void add_image_exports(CLI::App& root, Invocation& invocation) {
  auto [tag, tagged] =
      add_storage_leaf<TagCommand>(root, invocation, "tag", "Give an image another name");
  tag->add_option("IMAGE", tagged->image, "Image name or ID")->required();
  tag->add_option("NAME", tagged->name, "New name: [REGISTRY/]NAME[:TAG]")->required();

  auto [save, saved] = add_storage_leaf<SaveCommand>(root, invocation, "save",
                                                     "Save one or more images to a tar archive");
  save->add_option("IMAGE", saved->images, "Image name or ID; a name without a tag means all tags")
      ->required();
  save->add_option("-o,--output", saved->output, "File to write (default: standard output)");

  auto [push, pushed] =
      add_storage_leaf<PushCommand>(root, invocation, "push", "Upload an image to a registry");
  push->add_option("IMAGE", pushed->name, "Image to upload: [REGISTRY/]NAME[:TAG]")->required();
  push->add_flag("-a,--all-tags", pushed->all_tags, "Upload all tags of the repository");
  push->add_flag("--insecure", pushed->insecure,
                 "Allow plain HTTP or an unverified TLS certificate");
  push->add_flag("-q,--quiet", invocation.output.quiet, "Only display the image name");

  auto [commit, made] = add_storage_leaf<CommitCommand>(root, invocation, "commit",
                                                        "Create an image from a container");
  commit->add_option("CONTAINER", made->container, "Container name or ID")->required();
  commit->add_option("NAME", made->name, "Image name");
  commit->add_option("-a,--author", made->author, "Author");
  commit->add_option("-m,--message", made->message, "Commit message");
  add_repeatable(commit, "-c,--change", made->changes, "Apply a Dockerfile instruction");
  commit->add_flag("-p,--pause,!--no-pause", made->pause, "Pause the container (default true)");
}

}  // namespace

void add_storage_commands(CLI::App& root, Invocation& invocation) {
  constexpr char kAllImages[] = "Remove all unused images, not only dangling ones";
  add_image_exports(root, invocation);

  auto [containers, container_flags] = add_storage_leaf<ContainerPruneCommand>(
      storage_group(root, "container"), invocation, "prune", "Remove all stopped containers");
  add_prune_flags(containers, *container_flags, "label, label!, until");

  auto [images, image_flags] = add_storage_leaf<ImagePruneCommand>(
      storage_group(root, "image"), invocation, "prune", "Remove unused images");
  add_prune_flags(images, *image_flags, "dangling, label, label!, until");
  images->add_flag("-a,--all", image_flags->all_images, kAllImages);
  images->add_flag("--cluster", image_flags->cluster,
                   "Prune on all nodes, and spare the images that services need");

  CLI::App& system = storage_group(root, "system");
  auto [prune, flags] = add_storage_leaf<SystemPruneCommand>(
      system, invocation, "prune", "Remove stopped containers, and unused networks and images");
  add_prune_flags(prune, *flags, "label, label!, until");
  prune->add_flag("-a,--all", flags->all_images, kAllImages);
  prune->add_flag("--volumes", flags->volumes, "Also remove unused anonymous volumes");

  auto [df, usage] =
      add_storage_leaf<DiskUsageCommand>(system, invocation, "df", "Show disk usage");
  CLI::Option* const verbose =
      df->add_flag("-v,--verbose", usage->verbose, "Show each image, container and volume");
  df->add_option("--format", invocation.output.format,
                 "Output format: 'json', 'table TEMPLATE' or a Go template such as '{{.Size}}'")
      ->excludes(verbose);
}

}  // namespace shoal::cli
