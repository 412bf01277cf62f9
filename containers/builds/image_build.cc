#include "containers/builds/image_build.h"

#include <fcntl.h>

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <set>

#include "base/codec/json.h"
#include "base/runtime/files.h"
#include "base/runtime/unique_fd.h"
#include "base/types/error_reason.h"
#include "base/types/format.h"
#include "base/types/strings.h"
#include "containers/builds/argument_passing.h"
#include "containers/builds/build_cache.h"
#include "containers/builds/build_context.h"
#include "containers/builds/build_runtime.h"
#include "containers/builds/cache_from.h"
#include "containers/builds/newer_syntax.h"
#include "containers/builds/wildcard_sources.h"
#include "containers/images/archive_writer.h"
#include "containers/oci/image_platform.h"
#include "containers/table/container_table.h"
#include "model/container/image_name.h"
#include "model/deploy_builds.h"
#include "model/needed_images.h"
#include "vxlan/netlink/namespace.h"

namespace shoal::worker {
namespace {

constexpr size_t kMaxBaseImages = 256;
constexpr size_t kMaxBaseSettingsBytes = 16U << 20;
// buildah compiles a regular expression for each one.
constexpr ptrdiff_t kMaxIgnoreLines = 10'000;

// Moves the ONBUILD triggers of an image's configuration to `triggers`.
Result<std::string> without_triggers(const std::string& config,
                                     std::vector<std::string>& triggers) {
  boost::json::value whole = SHOAL_TRY(parse_json(config));
  boost::json::error_code error;
  boost::json::value* const list = whole.find_pointer("/config/OnBuild", error);
  if (list == nullptr || !list->is_array() || list->get_array().empty()) return config;
  for (const boost::json::value& each : std::exchange(list->get_array(), {})) {
    if (each.is_string()) triggers.emplace_back(each.get_string());
  }
  // Images that differ only in their triggers keep different IDs.
  whole.get_object()["container"] = build_key_of(config);
  return boost::json::serialize(whole);
}

bool daemon_has_proxy() {
  const auto names = {"HTTP_PROXY", "http_proxy", "HTTPS_PROXY", "https_proxy"};
  return std::ranges::any_of(names, [](const char* name) { return std::getenv(name) != nullptr; });
}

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

// Returns a key for what a step on an image depends on, without the last `omitted` layers.
Result<std::string> image_state(const std::string& config, size_t omitted) {
  // buildah adds this to an image that has no PATH.
  constexpr char kDefaultPath[] =
      "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
  ImageConfig image = SHOAL_TRY(parse_image_config(config));
  const boost::json::value whole = SHOAL_TRY(parse_json(config));
  boost::json::error_code error;
  const boost::json::value* const history = whole.find_pointer("/history", error);
  const boost::json::value* const shell = whole.find_pointer("/config/Shell", error);
  const size_t steps = history != nullptr && history->is_array() ? history->get_array().size() : 0;
  if (std::min(steps, image.diff_ids.size()) < omitted) return std::string();
  image.diff_ids.resize(image.diff_ids.size() - omitted);
  std::erase(image.env, kDefaultPath);
  std::ranges::sort(image.env);
  boost::json::array state = {steps - omitted, image.user, image.working_dir,
                              platform_text(image.platform)};
  if (shell != nullptr && shell->is_array()) state.push_back(*shell);
  for (const auto* list : {&image.env, &image.volumes, &image.diff_ids}) {
    for (const std::string& each : *list) state.emplace_back(each);
  }
  return build_key_of(boost::json::serialize(state));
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
    if (ignore && std::ranges::count(*ignore, '\n') > kMaxIgnoreLines) {
      return invalid_argument(".dockerignore has more than 10000 lines: use wildcards");
    }
    SHOAL_TRY(write_file_atomic(call_.work + "/ignore",
                                ignore ? normalize_ignore_file(*ignore) : "", 0600,
                                Outlives::kProcess));
    inputs_.arguments = {request_.arguments().begin(), request_.arguments().end()};
    inputs_.arguments.erase(kDeployBuildArgument);
    BuildVariables& predefined = inputs_.predefined;
    add_platform_arguments("BUILD", host_platform(), predefined);
    const std::string& platform = request_.platform();
    add_platform_arguments("TARGET",
                           platform.empty() ? host_platform() : SHOAL_TRY(parse_platform(platform)),
                           predefined);
    SHOAL_TRY(count_images(*text));
    const std::string pinned =
        SHOAL_TRY(pin_base_images(*text, predefined, inputs_.arguments, request_.target(),
                                  std::bind_front(&ImageBuild::pin, this)));
    if (!request_.no_cache()) SHOAL_TRY(add_cache_images());
    return write_plan(pinned);
  }

  // This runs before any image is pulled.
  Status count_images(const std::string& dockerfile) const {
    std::set<std::string> seen;
    const auto count = [&](const std::string& name,
                           const std::string& platform) -> Result<std::string> {
      const std::string& wanted = platform.empty() ? request_.platform() : platform;
      seen.insert(build_key_of(name + " " + wanted));
      if (seen.size() <= kMaxBaseImages) return std::string();
      return invalid_argument("the Dockerfile uses more than 256 images");
    };
    SHOAL_TRY(pin_base_images(dockerfile, inputs_.predefined, inputs_.arguments, request_.target(),
                              count));
    return ok_status();
  }

  // Copies the images that continue a base image step by step, as cache_from.h describes.
  Status add_cache_images() {
    struct CacheImage {
      std::string name;
      std::string id;
      std::string parent_state;
      std::string state;
    };
    std::multimap<size_t, CacheImage> by_layers;
    for (const std::string& name : request_.cache_from()) {
      // As in Docker, a cache image is not pulled, and a missing one is no error.
      const auto found = store_.find(name);
      if (!found) continue;
      const ImageManifest manifest = SHOAL_TRY(store_.hold_layers(found->image.id(), writer_));
      const std::string config = SHOAL_TRY(store_.containerd().read_blob(manifest.config));
      const std::string parent = SHOAL_TRY(image_state(config, 1));
      const std::string state = SHOAL_TRY(image_state(config, 0));
      by_layers.emplace(manifest.layers.size(), CacheImage{name, found->image.id(), parent, state});
    }
    std::map<std::string, size_t> steps_after;  // by state
    for (auto it = by_layers.rbegin(); it != by_layers.rend(); ++it) {
      size_t& steps = steps_after[it->second.parent_state];
      steps = std::max(steps, steps_after[it->second.state] + 1);
    }
    std::set<std::string> reached;
    for (const auto& [state, digits] : base_states_) {
      reached.insert(state);
      cached_steps_[digits] = steps_after[state];
    }
    for (const auto& [layers, image] : by_layers) {
      if (!reached.contains(image.parent_state)) {
        output_("[Warning] The cache does not use " + image.name +
                ", because it is not a base image or another cache image plus one RUN, COPY or "
                "ADD.\n");
        continue;
      }
      reached.insert(image.state);
      BuildBase unused;
      SHOAL_TRY(copy_in(image.id, unused, nullptr));
    }
    return ok_status();
  }

  Status write_plan(const std::string& dockerfile) {
    inputs_.generation = std::bind_front(&BuildCacheUse::generation, &cache_);
    inputs_.context_digest = [this](const std::string& path) -> Result<std::string> {
      std::string& known = context_digests_[path];
      if (known.empty()) {
        known = SHOAL_TRY(digest_context_files(call_.work + "/context", path, call_.stop));
      }
      return known;
    };
    inputs_.replace_sources = std::bind_front(&ImageBuild::add_contexts, this);
    inputs_.add_image = [this](const std::string& name) { return pin(name, ""); };
    const BuildPlan plan = SHOAL_TRY(plan_build(dockerfile, inputs_, cached_steps_));
    if (plan.has_here_documents) SHOAL_TRY(check_here_documents(buildah_, call_));
    if (!plan.warnings.empty()) output_(plan.warnings);
    start_interval_ = plan.start_interval;
    if (!plan.mounts.empty()) SHOAL_TRY(cache_.provide_mounts(plan.mounts, inputs_, call_.work));
    std::error_code error;
    const auto programs = std::filesystem::read_symlink("/proc/self/exe", error).parent_path();
    if (!error) std::filesystem::create_symlink(programs / "shoald", runtime_, error);
    if (error) return internal_error("cannot create " + runtime_ + ": " + error.message());
    return write_file_atomic(call_.work + "/Dockerfile", plan.dockerfile, 0600, Outlives::kProcess);
  }

  Result<std::vector<std::string>> add_contexts(const std::vector<std::string>& sources) {
    if (call_.stop.stop_requested()) return unavailable("the build was cancelled");
    const auto next_name = [this] {
      return "shoal-files-" + std::to_string(context_flags_.size());
    };
    std::vector<std::string> names;
    for (const std::string& directory : SHOAL_TRY(gather_wildcard_sources(
             call_.work + "/context", sources, call_.work + "/" + next_name()))) {
      context_flags_.push_back("--build-context=" + names.emplace_back(next_name()) + "=" +
                               directory);
    }
    return names;
  }

  Result<std::string> pin(const std::string& name, const std::string& stage_platform) {
    const std::string& platform = stage_platform.empty() ? request_.platform() : stage_platform;
    std::string& digits = pinned_[name + " " + platform];
    if (!digits.empty()) return digits;
    if (pinned_.size() > kMaxBaseImages) {
      return invalid_argument("the Dockerfile and its triggers use more than 256 images");
    }
    const auto local = store_.find(name);
    if (!local && local.error().code != ErrorClass::kNotFound) return local.error();
    const bool suits =
        local && (platform.empty() ||
                  suits_platform(local->config->platform, SHOAL_TRY(parse_platform(platform))));
    const std::string id =
        suits && !request_.pull() ? local->image.id() : SHOAL_TRY(pull(name, platform));
    output_("Using " + name + " (" + id + ")\n");
    BuildBase base;
    std::string state;
    digits = SHOAL_TRY(copy_in(id, base, &state));
    base_states_.emplace(state, digits);
    for (const auto* list : {&base.env, &base.triggers}) {
      for (const std::string& each : *list) base_bytes_ += sizeof(std::string) + each.size();
    }
    if (base_bytes_ > kMaxBaseSettingsBytes) {
      return invalid_argument("the variables and triggers of the base images exceed 16 MiB");
    }
    inputs_.images[digits] = std::move(base);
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

  // Returns the image's ID in buildah's store. `state` receives its image_state().
  Result<std::string> copy_in(const std::string& id, BuildBase& base, std::string* state) {
    ExportedImage image;
    image.manifest = SHOAL_TRY(store_.hold_layers(id, writer_));
    const std::vector<Blob>& layers = image.manifest.layers;
    const std::string stored = SHOAL_TRY(store_.containerd().read_blob(image.manifest.config));
    const ImageConfig settings = SHOAL_TRY(parse_image_config(stored));
    base.env = settings.env;
    base.start_interval = settings.health.start_interval;
    for (size_t i = 0; i < layers.size(); ++i) base_layers_[settings.diff_ids[i]] = layers[i];
    const std::string plain = SHOAL_TRY(without_triggers(stored, base.triggers));
    const std::string config = SHOAL_TRY(with_complete_history(plain, layers.size()));
    if (state != nullptr) *state = SHOAL_TRY(image_state(config, 0));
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
    vxlan::NamespaceFd netns;
    control::DetachRequest detach;
    if (network != "host" && network != "none") {
      Result<vxlan::NamespaceFd> created = vxlan::create_anonymous_namespace();
      if (!created) return internal_error("cannot create a network namespace for the build");
      netns = *std::move(created);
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
    std::vector<std::string> arguments = buildah_.build_arguments(request_, runtime_, call);
    arguments.insert(arguments.end() - 1, context_flags_.begin(), context_flags_.end());
    const PassedArguments passed = pass_build_arguments(inputs_.arguments, daemon_has_proxy());
    arguments.insert(arguments.end() - 1, passed.flags.begin(), passed.flags.end());
    call.environment = passed.environment;
    const auto built = request_.arguments().contains(kDeployBuildArgument)
                           ? run_for_deployment(arguments, call)
                           : buildah_.run(arguments, call);
    // If this fails, the endpoint goes away with its namespace.
    if (netns.valid()) (void)networks.detach_one(detach);
    return built ? ok_status() : Status(explain_newer_syntax(built.error()));
  }

  // DeployBuilds needs the ID of each step, which buildah prints only without --iidfile. The
  // image's ID then ends the output.
  Result<std::string> run_for_deployment(std::vector<std::string> arguments, Buildah::Call call) {
    constexpr size_t kTailBytes = 64U << 10;
    std::erase_if(arguments,
                  [](const std::string& word) { return word.starts_with("--iidfile="); });
    std::string tail;
    call.output = [&tail, next = call.output](std::string_view text) {
      if (tail.size() > 2 * kTailBytes) tail.erase(0, tail.size() - kTailBytes);
      tail += text;
      next(text);
    };
    SHOAL_TRY(buildah_.run(arguments, call));
    std::string id;
    for (const std::string_view line : split(tail, '\n')) {
      if (manager::is_image_id(format("sha256:{}", line))) id = line;
    }
    if (id.empty()) return internal_error("buildah has not printed the image's ID");
    SHOAL_TRY(write_file_atomic(call.work + "/id", id, 0600, Outlives::kProcess));
    return id;
  }

  // The layers of base images stay as they are stored, so that the images share them.
  Result<std::string> copy_out(const std::string& digits) {
    const std::string out = call_.work + "/image";
    SHOAL_TRY(
        buildah_.run({"push", "--quiet", "--disable-compression", digits, "dir:" + out}, call_));
    const ImageManifest manifest =
        SHOAL_TRY(parse_image_manifest(SHOAL_TRY(read_file(out + "/manifest.json"))));
    const std::string built = SHOAL_TRY(read_file(out + "/" + digits_of(manifest.config.digest)));
    const std::string config = SHOAL_TRY(finish_config(
        built, {request_.labels().begin(), request_.labels().end()}, start_interval_));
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
  BuildInputs inputs_{.nonce = new_id()};
  BuildCacheUse cache_{buildah_.cache_directory(), request_.no_cache() ? inputs_.nonce : ""};
  const std::string runtime_ = call_.work + "/" + kBuildRuntimeProgram;
  std::vector<std::string> context_flags_;
  int64_t start_interval_ = 0;
  size_t base_bytes_ = 0;
  CachedSteps cached_steps_;
  std::multimap<std::string, std::string> base_states_;  // IDs in buildah's store, by image_state()
  std::map<std::string, std::string> context_digests_;   // by path
  std::map<std::string, std::string> pinned_;            // by name and platform
  std::map<std::string, Blob> base_layers_;              // by diff ID
};

}  // namespace

// Most of the request becomes buildah's command line and environment.
Status check_build_request(const images::BuildImageRequest& request) {
  constexpr size_t kMaxRequestBytes = 1U << 20;
  constexpr size_t kMaxArgumentBytes = 120U << 10;
  constexpr int kMaxEntries = 4096;
  if (request.ByteSizeLong() > kMaxRequestBytes ||
      std::max({request.arguments_size(), request.labels_size(), request.names_size(),
                request.extra_hosts_size(), request.ulimits_size(), request.cache_from_size()}) >
          kMaxEntries) {
    return invalid_argument(
        "the build's options exceed a limit: expected at most 1 MiB, and at "
        "most 4096 each of arguments, labels, tags, hosts, ulimits and cache images");
  }
  size_t bytes = 0;
  for (const auto& [name, value] : request.arguments()) {
    bytes += name.size() + value.size();
    if (name.find('=') == name.npos && (name + value).find('\0') == name.npos) continue;
    return invalid_argument("invalid build argument " + quoted_for_error(name) +
                            ": it has a null byte, or \"=\" in its name");
  }
  if (bytes > kMaxArgumentBytes) return invalid_argument("the build arguments exceed 120 KiB");
  for (const std::string& name : request.names()) SHOAL_TRY(new_tag_name(name));
  return ok_status();
}

Result<std::string> build_image(Images& store, Buildah& buildah, const NetworkCalls& networks,
                                const images::BuildImageRequest& request, const BuildOutput& output,
                                const std::stop_token& stop) {
  SHOAL_TRY(check_build_request(request));
  return buildah.with_store([&]() -> Result<std::string> {
    const auto writer = SHOAL_TRY(store.new_writer());
    return ImageBuild(store, buildah, *writer, request, output, stop).run(networks);
  });
}

}  // namespace shoal::worker
