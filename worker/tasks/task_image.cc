#include "worker/tasks/task_image.h"

#include <algorithm>
#include <map>
#include <thread>

#include "base/runtime/log.h"
#include "base/runtime/thread_start.h"
#include "containers/images/registry_errors.h"
#include "containers/images/registry_reader.h"
#include "model/registry.h"
#include "model/wire/registry_auth.h"
#include "worker/supply/image_supply.h"

namespace shoal::worker {
namespace {

// The managers are asked if a registry has not answered within this time.
constexpr Duration kSilentRegistry = std::chrono::seconds(10);
constexpr char kRefusedByRegistry[] =
    "a manager has the image, but the registry has refused this service's login";

bool is_by_digest(const std::string& reference) { return reference.find('@') != std::string::npos; }
bool is_by_tag(const std::string& reference) {
  return manager::is_tag_key(manager::image_key(reference));
}

// Calls `attempt` with each login until one succeeds, because another service's login may be wrong.
template <typename Attempt>
Status with_each_login(const TaskImage& image, const Attempt& attempt) {
  if (image.logins.empty()) return attempt(containers::RegistryAuth());
  Status status = ok_status();
  for (const manager::RegistryCredentials& login : image.logins) {
    status = attempt(manager::wire::to_registry_auth(login));
    if (status) break;
    const ErrorClass code = status.error().code;
    // Some registries hide a repository from a user who may not read it.
    if (code != ErrorClass::kUnauthenticated && code != ErrorClass::kNotFound) break;
  }
  return status;
}

// The remedy comes before the registry's text, because a task's message may be truncated.
Error task_pull_error(const std::string& name, bool pinned, const Error& error) {
  std::string remedy = "use an image from a registry, or run `shoal load` on a manager";
  if (error.code == ErrorClass::kUnauthenticated) {
    remedy = "run `shoal login " + manager::image_registry(name) +
             "` and `shoal service update --with-registry-auth` on a manager";
  } else if (is_rate_limit(error)) {
    remedy = "the registry limits the rate of pulls, so wait, or use a login or a mirror";
  } else if (pinned) {
    remedy = "this node or a manager must pull the digest that the service is pinned to";
  }
  return {error.code, "No such image: " + name + ": " + remedy + " (" + error.message + ")"};
}

// Brings one task's image to this node, from its registry or else from a manager.
class ImageFetch {
 public:
  ImageFetch(ImageSupply& supply, const TaskImage& image)
      : supply_(supply), images_(supply.images()), image_(image) {}

  Status fetch_missing() {
    if (manager::is_image_id(key_)) return fetch_by_id();
    if (const auto own = managers_own_image()) {
      SHOAL_TRY(receive_if_allowed(*own));
      return follow_tag();
    }
    std::stop_source cancel_pull;
    std::optional<OfferedImage> offered;
    // A registry that does not answer would hold up the task for minutes.
    const auto ask_managers = [&](const std::stop_token& pull_ended) {
      if (!sleep_unless_stopped(kSilentRegistry, pull_ended) || answered_) return;
      offered = find_offer();
      if (offered && !answered_) cancel_pull.request_stop();
    };
    std::jthread fallback;
    if (!try_start_thread([&] { fallback = std::jthread(ask_managers); })) return thread_refused();
    const Status pulled = pull(cancel_pull.get_token());
    fallback = {};
    if (pulled) return ok_status();
    const bool forbidden = pulled.error().code == ErrorClass::kPermissionDenied;
    if (!forbidden && !(offered && may_take(*offered))) offered = find_offer();
    if (forbidden || !offered) return pull_error(pulled.error());
    SHOAL_TRY(receive(*offered));
    // The task of a new revision may have begun to wait for this fetch after the tag had moved.
    return manager::is_tag_key(key_) ? follow_tag() : ok_status();
  }

  // Gets the image that the managers now have under a tag that this node has received.
  Status follow_tag() {
    const ImageLookup lookup = SHOAL_TRY(supply_.look_up({key_}));
    if (!lookup.failures.empty()) {
      log::info("tasks", "some managers were not asked for a newer image image={} error={}",
                image_.reference, lookup.failures);
    }
    if (!lookup.offers.contains(key_)) return ok_status();
    const OfferedImage& newer = lookup.offers.at(key_);
    if (!newer.offer.registry_tag()) return receive_if_allowed(newer);
    const Status pulled = pull({});
    return pulled ? pulled : pull_error(pulled.error());
  }

  // Updates a tag that this node has pulled or pushed.
  Status refresh(Images::Found& found) {
    if (const auto own = managers_own_image(); own && is_from_other_manager(*own)) {
      return own->offer.id() == found.image.id() ? ok_status() : receive_if_allowed(*own);
    }
    const Status refreshed = with_each_login(image_, [&](containers::RegistryAuth auth) {
      if (found.pulled_by) *found.pulled_by->mutable_auth() = std::move(auth);
      return images_.refresh(found);
    });
    if (!refreshed) {
      log::warn("tasks", "cannot check for a newer image, using the local one image={} error={}",
                image_.reference, refreshed.error().message);
    }
    return ok_status();
  }

 private:
  // Returns the image that a user has built, loaded or tagged under this tag on a manager.
  std::optional<OfferedImage> managers_own_image() {
    if (!manager::is_tag_key(key_)) return std::nullopt;
    const auto lookup = supply_.look_up({key_});
    if (lookup && lookup->offers.contains(key_) && !lookup->offers.at(key_).offer.registry_tag()) {
      return lookup->offers.at(key_);
    }
    if (!lookup || !lookup->failures.empty()) {
      log::info("tasks", "some managers were not asked for their own image image={} error={}",
                image_.reference, lookup ? lookup->failures : lookup.error().message);
    }
    return std::nullopt;
  }

  // The other managers may still have copies of an image whose tag this one has since pulled.
  bool is_from_other_manager(const OfferedImage& image) const {
    return std::ranges::any_of(supply_.ports().managers(), [&image](const auto& source) {
      return source->id() == image.offer.named_by();
    });
  }

  // If the image belongs to the registry, that decides first whether the node may have it.
  Status receive_if_allowed(const OfferedImage& image) {
    if (!image.offer.from_registry()) return receive(image);
    const Status asked = with_each_login(image_, [&](containers::RegistryAuth auth) {
      const RegistryAccess access{std::move(auth), false, kSilentRegistry, images_.stop_token()};
      return note_refusal(describe_target(images_.registries(), key_, access));
    });
    if (asked || (may_take(image) && asked.error().code != ErrorClass::kPermissionDenied)) {
      return receive(image);
    }
    if (!may_take(image)) failures_ = kRefusedByRegistry;
    return pull_error(asked.error());
  }

  template <typename Answer>
  Status note_refusal(const Result<Answer>& answer) {
    if (answer || answer.error().code == ErrorClass::kUnauthenticated) {
      supply_.set_refused(pull_id(), !answer);
    }
    return answer ? ok_status() : Status(answer.error());
  }

  Status fetch_by_id() {
    if (const auto offered = find_offer()) return receive(*offered);
    return not_found("No such image: " + key_ + ": no reachable manager has it, so build or load " +
                     "it on a manager" + (failures_.empty() ? "" : " (" + failures_ + ")"));
  }

  Status pull(const std::stop_token& cancel) {
    containers::PullImageRequest request;
    request.set_name(image_.reference);
    // `shoal pull --insecure` of the tag has allowed plain HTTP for this image.
    if (const auto tagged = images_.find(name_); tagged && tagged->pulled_by) {
      request.set_insecure(tagged->pulled_by->insecure());
    }
    const PullReport note_answer = [this](const containers::PullProgress& progress) {
      if (progress.step() != containers::PullProgress::RETRYING) answered_ = true;
    };
    return with_each_login(image_, [&](containers::RegistryAuth auth) -> Status {
      *request.mutable_auth() = std::move(auth);
      return note_refusal(images_.pull(request, note_answer, cancel));
    });
  }

  // Identifies the repository and the logins, without containing the latter.
  std::string pull_id() const {
    std::string logins;
    for (const manager::RegistryCredentials& login : image_.logins) {
      logins += login.username + "\n" + login.password + "\n" + login.identity_token + "\n";
    }
    const auto name = parse_image_reference(key_);
    return (name ? name->repository : key_) + " " + digest_of(logins);
  }

  bool may_take(const OfferedImage& image) const {
    if (image.offer.registry_tag()) return false;
    return !image.offer.from_registry() || !supply_.was_refused(pull_id());
  }

  std::optional<OfferedImage> find_offer() {
    const auto lookup = supply_.look_up({key_});
    failures_ = lookup ? lookup->failures : lookup.error().message;
    if (!lookup || !lookup->offers.contains(key_)) return std::nullopt;
    const OfferedImage& image = lookup->offers.at(key_);
    if (image.offer.registry_tag()) {
      failures_ = "a manager has pulled this tag, but supplies it only to a pinned service";
    } else if (!may_take(image)) {
      failures_ = kRefusedByRegistry;
    }
    return may_take(image) ? std::optional(image) : std::nullopt;
  }

  Status receive(const OfferedImage& image) {
    Status received = supply_.receive(image);
    if (received) return received;
    return received.error().wrap("cannot get the image " + name_ + " from a manager");
  }

  Error pull_error(Error error) const {
    if (!failures_.empty()) error.message += "; " + failures_;
    return task_pull_error(name_, is_by_digest(image_.reference), error);
  }

  ImageSupply& supply_;
  Images& images_;
  const TaskImage& image_;
  const std::string key_ = manager::image_key(image_.reference);
  const std::string name_ = image_.reference.substr(0, image_.reference.find('@'));
  std::atomic<bool> answered_ = false;  // The registry has sent the image's documents.
  std::string failures_;                // why the last lookup found no image to take
};

}  // namespace

TaskImage image_to_fetch(const Catalogue& catalogue, const std::string& reference) {
  TaskImage out{reference};
  std::map<std::pair<ServiceId, uint64_t>, bool> had_container;
  for (const auto& [id, assigned] : catalogue.tasks()) {
    const manager::Task& task = assigned.task;
    const bool has_container = !task.status.container.empty();
    if (manager::image_to_run(assigned.spec) != reference) continue;
    if (task.is_over() && !has_container) continue;
    had_container[{task.service_id, task.revision}] |= has_container;
    const auto& login = assigned.registry_credentials;
    if (login && std::ranges::count(out.logins, *login) == 0) out.logins.push_back(*login);
  }
  out.refresh = is_by_tag(reference) &&
                std::ranges::any_of(had_container, [](const auto& each) { return !each.second; });
  return out;
}

TaskImage image_to_find(const Catalogue& catalogue, const TaskId& id,
                        const std::string& reference) {
  const auto own = catalogue.tasks().find(id);
  const auto had_container = [&own](const auto& each) {
    const manager::Task& task = each.second.task;
    return task.service_id == own->second.task.service_id &&
           task.revision == own->second.task.revision && !task.status.container.empty();
  };
  const bool begun =
      own != catalogue.tasks().end() && std::ranges::any_of(catalogue.tasks(), had_container);
  return {reference, !begun && is_by_tag(reference), {}};
}

Result<std::string> fetch_task_image(ImageSupply& supply, const TaskImage& image) {
  Images& images = supply.images();
  supply.note_use(manager::image_key(image.reference));
  auto found = images.find(image.reference);
  if (!found) {
    if (found.error().code != ErrorClass::kNotFound) return found.error();
    SHOAL_TRY(ImageFetch(supply, image).fetch_missing());
  } else if (image.refresh && found->received) {
    SHOAL_TRY(ImageFetch(supply, image).follow_tag());
  } else if (image.refresh && found->pulled_by) {
    SHOAL_TRY(ImageFetch(supply, image).refresh(*found));
  }
  return std::string();
}

Result<std::string> find_task_image(Images& images, const TaskImage& image) {
  SHOAL_TRY(images.find(image.reference));
  if (image.refresh) {
    return unavailable("the registry or a manager may have a newer " + image.reference);
  }
  return std::string();
}

}  // namespace shoal::worker
