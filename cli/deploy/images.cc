#include "cli/deploy/images.h"

#include <algorithm>

#include "base/codec/option_text.h"
#include "base/runtime/duration.h"
#include "base/types/format.h"
#include "cli/client/registries/image_pull.h"
#include "cli/client/registries/registry_commands.h"
#include "cli/deploy/plan/data_facts.h"
#include "cli/deploy/survey.h"
#include "model/container/image_name.h"
#include "proto/images.pb.h"

namespace shoal::cli::deploy {
namespace {

using namespace std::chrono_literals;

// Compose's durations may also have weeks and days, as in "1w2d12h".
Result<Duration> parse_refresh_time(std::string text) {
  Duration time{};
  for (const auto& [unit, hours] : {std::pair('w', 24 * 7), std::pair('d', 24)}) {
    const size_t end = text.find(unit);
    if (end == std::string::npos) continue;
    time += SHOAL_TRY(parse_duration(text.substr(0, end) + "m")) / 1min * std::chrono::hours(hours);
    text.erase(0, end + 1);
  }
  return text.empty() ? time : time + SHOAL_TRY(parse_duration(text));
}

// Returns the age from which an image is pulled again.
Result<Duration> max_age(const Value& service) {
  const std::string policy = text_at(service, "pull_policy");
  if (policy == "always") return Duration();
  if (policy == "daily") return Duration(24h);
  if (policy == "weekly") return Duration(7 * 24h);
  if (policy.starts_with("every_")) return parse_refresh_time(policy.substr(policy.find('_') + 1));
  if (policy != "refresh") return Duration::max();
  return parse_refresh_time(text_at(service, "pull_refresh_after"));
}

// Returns NAME:TAG@DIGEST if the image came from the registry that its name refers to, or its ID.
std::string pin_of(const std::string& name, const images::ImageSummary& image) {
  const Result<ImageReference> wanted = parse_image_reference(name);
  if (!wanted || name.starts_with("sha256:")) return image.id();
  if (!wanted->digest.empty()) return name;
  for (const std::string& digest : image.digests()) {
    const Result<ImageReference> known = parse_image_reference(digest);
    if (!known || known->repository != wanted->repository) continue;
    return short_image_name(wanted->repository + ":" + wanted->tag) + "@" + known->digest;
  }
  return image.id();
}

struct LastImage {
  std::string pin;
  int64_t since = 0;
};

// Returns the image of the same name with which the service has last written its data, if any.
LastImage last_image(const Project& project, const Facts& facts, const std::string& key) {
  const std::string service = project.name_of("services", key);
  if (const Deployed* const deployed = facts.service(service)) {
    const Value& spec = deployed->spec();
    if (at(spec, "Mode.Replicated").is_null() ||
        entry_at(spec, "Labels", kImageLabel) != project.image_of(key) ||
        std::ranges::none_of(items_at(spec, kMountsPath), is_data_mount)) {
      return {};
    }
    return {text_at(spec, kImagePath), deployed->seen.state.service().updated_at()};
  }
  LastImage last;
  const bool mounts = !items_at(project.entry("services", key), "volumes").empty();
  for (const services::SlotHome& home : facts.homes) {
    const bool renamed = mounts && !is_in_project(project, home.service());
    if ((home.service() == service || renamed) && home.image_name() == project.image_of(key) &&
        home.since() > last.since) {
      last = {home.image(), home.since()};
    }
  }
  return last;
}

class ServiceImage {
 public:
  ServiceImage(Client& client, const Project& project, const Facts& facts, const std::string& key)
      : client_(client),
        source_(project.entry("services", key)),
        deployed_(facts.service(project.name_of("services", key))),
        name_(project.image_of(key)),
        reference_(name_) {
    const auto change = facts.image_changes.find(key);
    stale_ = change != facts.image_changes.end() && change->second.may_be_stale();
    // A service may use the image that another one builds.
    for (const auto& [other, service] : members_at(project.model, "services")) {
      built_ = built_ || (!at(service, "build").is_null() && project.image_of(other) == name_);
    }
  }

  // The name that a pull must use.
  const std::string& reference() const { return reference_; }

  Result<Image> inspect() {
    Image image;
    const Result<Duration> age = max_age(source_);
    if (!age) image.problem = "invalid pull_policy: " + age.error().message;
    std::optional<images::ImageDetails> local = SHOAL_TRY(find());
    const bool same_name =
        deployed_ != nullptr && entry_at(deployed_->spec(), "Labels", kImageLabel) == name_;
    const bool refreshes = age && *age != Duration::max();
    // Another manager may have deployed the project, and the tag may have moved since then.
    if ((!local || stale_) && same_name) {
      image.pin = text_at(deployed_->spec(), kImagePath);
      if (stale_ || (!built_ && !refreshes)) reference_ = image.pin;
      local = SHOAL_TRY(find());
    }
    if (local) describe(*local, image);
    const bool may_pull =
        text_at(source_, "pull_policy") != "never" && !reference_.starts_with("sha256:");
    if (built_) {
      image.pending = "built";
    } else if (may_pull && (!local || (refreshes && is_older(*local, *age)))) {
      image.pending = "pulled";
    } else if (!local && image.pin.empty()) {
      image.problem = name_ + " is not on this node, and may not be pulled; load or build it here";
    }
    if (deployed_ == nullptr || image.pin != text_at(deployed_->spec(), kImagePath)) return image;
    image.platforms.clear();
    for (const Value& each : items_at(deployed_->spec(), kPlatformsPath)) {
      image.platforms.push_back(text_at(each, "OS") + "/" + text_at(each, "Architecture"));
    }
    return image;
  }

  // Returns nothing if the images are equal, or if the file asks for a build or a pull.
  Result<std::optional<ImageChange>> compare(const LastImage& last, const Facts& facts) {
    std::optional<ImageChange> change;
    const Result<Duration> age = max_age(source_);
    if (last.pin.empty() || built_ || !age) return change;
    const std::optional<images::ImageDetails> local = SHOAL_TRY(find());
    if (!local || is_older(*local, *age) || pin_of(name_, local->summary()) == last.pin)
      return change;
    change = ImageChange{.local_built = Duration(local->summary().created_at()) / 1s,
                         .tagged_since = local->summary().tagged_at() > last.since};
    const Value step =
        migrate::step_named("survey-project", {{"Images", Value::array({last.pin})}});
    for (const auto& [node, survey] : ask_nodes(*migrate::live_fleet(client_), facts, step)) {
      const Value* const built = at(survey, "Images").find(last.pin);
      if (built != nullptr) change->last_built = static_cast<int64_t>(number_at(*built, ""));
    }
    return change;
  }

  Status pull() {
    containers::PullImageRequest request;
    request.set_name(reference_);
    request.set_platform(text_at(source_, "platform"));
    add_registry_login(request);
    SHOAL_TRY(pull_image(client_, request, PullOutput::kNone));
    return ok_status();
  }

  // This node has only one platform of an image. If the registry does not answer, the service keeps
  // to that one, which a manager can supply.
  void add_platforms(Image& image) {
    const bool known = deployed_ != nullptr && image.pin == text_at(deployed_->spec(), kImagePath);
    if (known || image.pin.starts_with("sha256:") || !text_at(source_, "platform").empty()) return;
    images::ResolveImageRequest request;
    request.set_name(image.pin);
    *request.mutable_auth() = stored_registry_login(image.pin, "resolving");
    const Result<images::ResolvedImage> resolved = client_.call(kResolveImage, request);
    if (!resolved) return;
    for (const auto& each : resolved->platforms()) {
      const std::string platform = each.os() + "/" + each.architecture();
      if (each.os() == "linux" && std::ranges::count(image.platforms, platform) == 0) {
        image.platforms.push_back(platform);
      }
    }
  }

 private:
  Result<std::optional<images::ImageDetails>> find() {
    images::InspectImageRequest request;
    request.set_image(reference_);
    request.set_platform(text_at(source_, "platform"));
    Result<images::ImageDetails> found = client_.call(kInspectImage, request);
    if (found) return std::optional(std::move(*found));
    // The check of the service's spec reports an invalid name.
    const ErrorClass code = found.error().code;
    if (code != ErrorClass::kNotFound && code != ErrorClass::kInvalidArgument) return found.error();
    return std::optional<images::ImageDetails>();
  }

  static bool is_older(const images::ImageDetails& image, Duration age) {
    return wall_now() - WallTime{image.summary().tagged_at()} >= age;
  }

  void describe(const images::ImageDetails& details, Image& image) const {
    image.pin = built_ ? details.summary().id() : pin_of(reference_, details.summary());
    const Result<Value> config = migrate::parse_document(details.config());
    if (!config) return;
    image.inspected = true;
    for (const auto& volume : members_at(*config, "config.Volumes")) {
      image.volumes.push_back(volume.first);
    }
    const std::vector<std::string> test = texts_at(*config, "config.Healthcheck.Test");
    image.health_check = at(*config, "config.Healthcheck");
    image.has_health_check = !test.empty() && test.front() != "NONE";
    const std::string architecture = text_at(*config, "architecture");
    if (!architecture.empty()) image.platforms = {"linux/" + architecture};
  }

  Client& client_;
  const Value& source_;
  const Deployed* const deployed_;
  const std::string name_;
  std::string reference_;
  bool built_ = false;
  bool stale_ = false;  // see ImageChange::may_be_stale()
};

}  // namespace

Status inspect_images(Client& client, const Project& project, Facts& facts) {
  for (const auto& [key, service] : members_at(project.model, "services")) {
    const std::optional<ImageChange> change = SHOAL_TRY(
        ServiceImage(client, project, facts, key).compare(last_image(project, facts, key), facts));
    if (change) facts.image_changes[key] = *change;
    facts.images[key] = SHOAL_TRY(ServiceImage(client, project, facts, key).inspect());
  }
  return ok_status();
}

Status pull_images(Client& client, const Project& project, Facts& facts,
                   const std::function<void(const std::string&)>& announce) {
  std::set<std::string> pulled;
  for (const auto& [key, service] : members_at(project.model, "services")) {
    ServiceImage finder(client, project, facts, key);
    const Image image = SHOAL_TRY(finder.inspect());
    if (image.pending == "pulled" && pulled.insert(finder.reference()).second) {
      announce(project.image_of(key));
      SHOAL_TRY(finder.pull());
    }
  }
  // All services with the same image must see it after its last pull.
  for (const auto& [key, service] : members_at(project.model, "services")) {
    ServiceImage finder(client, project, facts, key);
    Image image = SHOAL_TRY(finder.inspect());
    if (!image.inspected && !image.pending.empty()) {
      return not_found(
          format("image {} is not on this node, although it was {}: check the service's platform, "
                 "or set its image",
                 project.image_of(key), image.pending));
    }
    image.pending.clear();
    finder.add_platforms(image);
    facts.images[key] = std::move(image);
  }
  return ok_status();
}

void report_built_images(Client& client, const Project& project,
                         const std::vector<std::string>& keys) {
  for (const std::string& key : keys) {
    images::TagImageRequest request;
    request.set_image(project.image_of(key));
    request.set_name(request.image());
    request.set_built_for(project.name_of("services", key));
    // pull_images() reports an image that is missing.
    (void)client.call(kTagImage, request);
  }
}

}  // namespace shoal::cli::deploy
