#include "worker/runtime/builds/image_build.h"

#include <fcntl.h>
#include <sched.h>

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>
#include <filesystem>
#include <fstream>
#include <thread>

#include "base/codec/json.h"
#include "base/runtime/files.h"
#include "base/runtime/unique_fd.h"
#include "base/types/error_reason.h"
#include "model/container/image_name.h"
#include "worker/runtime/builds/build_context.h"
#include "worker/runtime/builds/dockerfile.h"
#include "worker/runtime/images/archive_writer.h"
#include "worker/runtime/images/image_platform.h"

namespace shoal::worker {
namespace {

std::string digits_of(const std::string& digest) { return digest.substr(digest.find(':') + 1); }

void add_platform_arguments(const std::string& prefix, const ImagePlatform& platform,
                            BuildVariables& to) {
  to[prefix + "PLATFORM"] = platform_text(platform);
  to[prefix + "OS"] = platform.os;
  to[prefix + "ARCH"] = platform.architecture;
  to[prefix + "VARIANT"] = platform.variant;
}

// buildah fails on an image whose history lacks a layer or a date, as that of an import may.
Result<std::string> with_complete_history(const std::string& config, size_t layers) {
  const boost::json::value original = SHOAL_TRY(parse_json(config));
  boost::json::object whole = original.get_object();
  boost::json::value& member = whole["history"];
  boost::json::array& history = member.is_array() ? member.get_array() : member.emplace_array();
  const auto has_layer = [](const boost::json::value& entry) {
    const auto* empty = entry.is_object() ? find_json(entry.get_object(), "empty_layer") : nullptr;
    return empty == nullptr || *empty != true;
  };
  const auto listed = static_cast<size_t>(std::ranges::count_if(history, has_layer));
  history.insert(history.begin(), layers - std::min(layers, listed), boost::json::object());
  for (boost::json::value& entry : history) {
    if (entry.is_object()) entry.get_object().emplace("created", "1970-01-01T00:00:00Z");
  }
  return whole == original.get_object() ? config : boost::json::serialize(whole);
}

Status send_stored_blob(Containerd& containerd, const Blob& blob, const ByteSink& sink) {
  constexpr StreamMethod<containerd::ReadContentRequest, containerd::ReadContentResponse> kRead{
      kReadContent};
  containerd::ReadContentRequest request;
  request.set_digest(blob.digest);
  Status sent;
  SHOAL_TRY(containerd.each(kRead, request, Containerd::kUnpackTime, [&](const auto& part) {
    if (sent) sent = sink(part.data());
  }));
  return sent;
}

class ImageBuild {
 public:
  ImageBuild(Images& store, Buildah& buildah, ImageWriter& writer,
             const images::BuildImageRequest& request, const BuildOutput& output,
             const std::stop_token& stop)
      : store_(store),
        buildah_(buildah),
        writer_(writer),
        request_(request),
        output_(output),
        call_{writer.directory(), "", stop, {}} {}

  Result<std::string> run(const NetworkCalls& networks) {
    SHOAL_TRY(extract_context(request_.path(), call_.work + "/context", {}, call_.stop));
    SHOAL_TRY(prepare_files());
    for (const std::string& name : request_.cache_from()) {
      // As in Docker, a cache image is not pulled, and a missing one is no error.
      if (const auto image = store_.find(name)) SHOAL_TRY(copy_in(image->image.id()));
    }
    SHOAL_TRY(run_steps(networks));
    return copy_out(digits_of(SHOAL_TRY(read_file(call_.work + "/id"))));
  }

 private:
  Status prepare_files() {
    const std::string context = call_.work + "/context";
    const std::string name = request_.dockerfile().empty() ? "Dockerfile" : request_.dockerfile();
    auto text = read_context_file(context, name);
    if (!text && text.error().code == ErrorClass::kNotFound) {
      if (name == "Dockerfile") text = read_context_file(context, "dockerfile");
      if (!text) return invalid_argument("Cannot locate specified Dockerfile: " + name);
    }
    if (!text) return text.error();
    const auto ignore = read_context_file(context, ".dockerignore");
    if (!ignore && ignore.error().code != ErrorClass::kNotFound) return ignore.error();
    SHOAL_TRY(
        write_file_atomic(call_.work + "/ignore", ignore ? *ignore : "", 0600, Outlives::kProcess));
    BuildVariables predefined;
    add_platform_arguments("BUILD", host_platform(), predefined);
    const std::string& platform = request_.platform();
    add_platform_arguments("TARGET",
                           platform.empty() ? host_platform() : SHOAL_TRY(parse_platform(platform)),
                           predefined);
    const std::string pinned = SHOAL_TRY(pin_base_images(
        *text, predefined, {request_.arguments().begin(), request_.arguments().end()},
        request_.target(), std::bind_front(&ImageBuild::pin, this)));
    return write_file_atomic(call_.work + "/Dockerfile", pinned, 0600, Outlives::kProcess);
  }

  Result<std::string> pin(const std::string& name, const std::string& stage_platform) {
    const std::string& platform = stage_platform.empty() ? request_.platform() : stage_platform;
    std::string& digits = pinned_[name + " " + platform];
    if (!digits.empty()) return digits;
    const auto local = store_.find(name);
    if (!local && local.error().code != ErrorClass::kNotFound) return local.error();
    const bool suits =
        local && (platform.empty() ||
                  suits_platform(local->config->platform, SHOAL_TRY(parse_platform(platform))));
    const std::string id =
        suits && !request_.pull() ? local->image.id() : SHOAL_TRY(pull(name, platform));
    output_("Using " + name + " (" + id + ")\n");
    digits = SHOAL_TRY(copy_in(id));
    return digits;
  }

  Result<std::string> pull(const std::string& name, const std::string& platform) {
    containers::PullImageRequest pull;
    pull.set_name(name);
    pull.set_platform(platform);
    const std::string registry = SHOAL_TRY(parse_image_reference(name)).registry;
    for (const containers::RegistryAuth& login : request_.logins()) {
      if (registry_host(login.server()) == registry) *pull.mutable_auth() = login;
    }
    output_("Pulling " + name + "\n");
    return SHOAL_TRY(store_.pull(pull, {}, call_.stop)).id();
  }

  // Returns the image's ID in buildah's store.
  Result<std::string> copy_in(const std::string& id) {
    ExportedImage image;
    image.manifest = SHOAL_TRY(store_.hold_layers(id, writer_));
    const std::vector<Blob>& layers = image.manifest.layers;
    const std::string stored = SHOAL_TRY(store_.containerd().read_blob(image.manifest.config));
    const std::vector<std::string> diff_ids = SHOAL_TRY(parse_image_config(stored)).diff_ids;
    for (size_t i = 0; i < layers.size(); ++i) base_layers_[diff_ids[i]] = layers[i];
    const std::string config = SHOAL_TRY(with_complete_history(stored, layers.size()));
    image.manifest.config = {kConfigType, digest_of(config), std::ssize(config)};
    const std::string digits = digits_of(image.id());
    if (buildah_.run({"inspect", "--type=image", digits}, call_)) return digits;
    const std::string manifest = render_image_manifest(image.manifest);
    image.target = {kManifestType, digest_of(manifest), std::ssize(manifest)};
    const auto source = [&](const Blob& blob, const ByteSink& sink) {
      if (blob == image.target) return sink(manifest);
      if (blob == image.manifest.config) return sink(config);
      return send_stored_blob(store_.containerd(), blob, sink);
    };
    const std::string path = call_.work + "/base.tar";
    std::ofstream file(path, std::ios::binary);
    SHOAL_TRY(write_image_archive({image}, source, [&](std::string_view data) -> Status {
      if (call_.stop.stop_requested()) return unavailable("the build was cancelled");
      if (file.write(data.data(), std::ssize(data)).flush()) return ok_status();
      return internal_error("cannot write " + path + ": check the free disk space");
    }));
    const std::string printed =
        SHOAL_TRY(buildah_.run({"pull", "--quiet", "docker-archive:" + path}, call_));
    SHOAL_TRY(remove_file(path));
    return printed.substr(0, printed.find('\n'));
  }

  Status run_steps(const NetworkCalls& networks) {
    Buildah::Call call = call_;
    call.output = output_;
    const std::string network = request_.network().empty() ? "bridge" : request_.network();
    UniqueFd netns;
    control::DetachRequest detach;
    if (network != "host" && network != "none") {
      std::thread([&netns] {
        if (unshare(CLONE_NEWNET) != 0) return;
        netns = UniqueFd(open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC));
      }).join();
      if (!netns.valid()) return internal_error("cannot create a network namespace for the build");
      call.netns = "/proc/" + std::to_string(getpid()) + "/fd/" + std::to_string(netns.get());
      control::AttachRequest attach;
      attach.set_network(network);
      attach.set_netns(call.netns);
      attach.mutable_spec()->set_name("build-" +
                                      std::filesystem::path(call.work).filename().string());
      const auto deadline = std::chrono::system_clock::now() + std::chrono::seconds(20);
      const auto attached = networks.attach_one(attach, deadline);
      if (!attached && attached.error().reason == ErrorReason::kNotInCluster) {
        return not_found("network " + quoted_for_error(network) + " not found");
      }
      if (!attached) return attached.error();
      detach.set_network(network);
      detach.set_endpoint(attached->endpoint().id());
    }
    const auto built = buildah_.run(buildah_.build_arguments(request_, call), call);
    // If this fails, the endpoint goes away with its namespace.
    if (netns.valid()) (void)networks.detach_one(detach);
    return built ? ok_status() : Status(built.error());
  }

  // The layers of base images stay as they are stored, so that the images share them.
  Result<std::string> copy_out(const std::string& digits) {
    const std::string out = call_.work + "/image";
    SHOAL_TRY(
        buildah_.run({"push", "--quiet", "--disable-compression", digits, "dir:" + out}, call_));
    const ImageManifest manifest =
        SHOAL_TRY(parse_image_manifest(SHOAL_TRY(read_file(out + "/manifest.json"))));
    const std::string config = SHOAL_TRY(read_file(out + "/" + digits_of(manifest.config.digest)));
    const std::vector<std::string> diff_ids = SHOAL_TRY(parse_image_config(config)).diff_ids;
    std::vector<BlobFile> layers;
    for (size_t i = 0; i < std::min(manifest.layers.size(), diff_ids.size()); ++i) {
      Blob blob = manifest.layers[i];
      blob.type = std::string(kLayerType) + (blob.digest == diff_ids[i] ? "" : "+gzip");
      if (const auto base = base_layers_.find(diff_ids[i]); base != base_layers_.end()) {
        blob = base->second;
      }
      layers.push_back({out + "/" + digits_of(blob.digest), blob});
    }
    const std::vector<std::string> names(request_.names().begin(), request_.names().end());
    return store_.create(writer_, config, layers, names);
  }

  Images& store_;
  Buildah& buildah_;
  ImageWriter& writer_;
  const images::BuildImageRequest& request_;
  const BuildOutput& output_;
  const Buildah::Call call_;
  std::map<std::string, std::string> pinned_;  // by name and platform
  std::map<std::string, Blob> base_layers_;    // by diff ID
};

}  // namespace

Result<std::string> build_image(Images& store, Buildah& buildah, const NetworkCalls& networks,
                                const images::BuildImageRequest& request, const BuildOutput& output,
                                const std::stop_token& stop) {
  for (const std::string& name : request.names()) SHOAL_TRY(new_tag_name(name));
  return buildah.with_store([&]() -> Result<std::string> {
    const auto writer = SHOAL_TRY(store.new_writer());
    return ImageBuild(store, buildah, *writer, request, output, stop).run(networks);
  });
}

}  // namespace shoal::worker
