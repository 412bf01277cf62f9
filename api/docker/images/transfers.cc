#include "api/docker/images/transfers.h"

#include <algorithm>
#include <boost/json/object.hpp>
#include <utility>

#include "api/docker/images/names.h"
#include "api/view/container_view.h"
#include "base/codec/json.h"
#include "base/codec/text.h"
#include "base/types/strings.h"
#include "proto/images.pb.h"

namespace shoal::api::docker {
namespace {

Status send_status_line(Exchange& exchange, const std::string& status) {
  return send_progress(exchange, Value::object({{"status", status}}));
}

Status send_error_line(Exchange& exchange, const Error& error) {
  return send_progress(exchange,
                       Value::object({{"errorDetail", Value::object({{"message", error.message}})},
                                      {"error", error.message}}));
}

Value layer_line(const std::string& digest, const char* status, Value detail = Value::object({})) {
  constexpr size_t kShortLayerDigits = 12;
  return Value::object({{"status", status},
                        {"progressDetail", std::move(detail)},
                        {"id", digest.substr(digest.find(':') + 1, kShortLayerDigits)}});
}

// Translates the steps of a pull, which may cover several tags.
class PullLines {
 public:
  explicit PullLines(Exchange& exchange) : exchange_(exchange) {}

  Status add(const containers::PullProgress& progress) {
    using containers::PullProgress;
    // A retry before the first answer must not hide the status of the error that may follow.
    if (progress.step() == PullProgress::RETRYING && !exchange_.has_responded()) return ok_status();
    if (std::exchange(reference_, progress.reference()) != progress.reference()) {
      SHOAL_TRY(send_progress(
          exchange_,
          Value::object({{"status", "Pulling from " + progress.path()}, {"id", reference_}})));
    }
    switch (progress.step()) {
      case PullProgress::LAYER_EXISTS:
        return send_progress(exchange_, layer_line(progress.layer(), "Already exists"));
      case PullProgress::LAYER_WAITING:
        pending_.push_back(progress.layer());
        return send_progress(exchange_, layer_line(progress.layer(), "Pulling fs layer"));
      case PullProgress::LAYER_DOWNLOADED:
        std::erase(pending_, progress.layer());
        return send_progress(exchange_, layer_line(progress.layer(), "Download complete"));
      case PullProgress::LAYER_UNPACKED:
        std::erase(pending_, progress.layer());
        return send_progress(exchange_, layer_line(progress.layer(), "Pull complete"));
      case PullProgress::DOWNLOADING:
        return count_bytes(progress);
      case PullProgress::RETRYING:
        return send_status_line(exchange_, "Retrying: " + progress.reason());
      case PullProgress::DONE:
        return conclude(progress);
      default:
        return ok_status();
    }
  }

 private:
  // The count covers all missing layers, and appears on the line of the first one.
  Status count_bytes(const containers::PullProgress& progress) {
    if (pending_.empty()) return ok_status();
    Value line = layer_line(
        pending_.front(), "Downloading",
        Value::object({{"current", progress.current_bytes()}, {"total", progress.total_bytes()}}));
    line.set("progress",
             rough_size(progress.current_bytes()) + "/" + rough_size(progress.total_bytes()));
    return send_progress(exchange_, line);
  }

  Status conclude(const containers::PullProgress& done) {
    SHOAL_TRY(send_status_line(exchange_, "Digest: " + done.image().digest()));
    const std::string outcome =
        done.up_to_date() ? "Image is up to date" : "Downloaded newer image";
    return send_status_line(exchange_, "Status: " + outcome + " for " + done.image().name());
  }

  Exchange& exchange_;
  std::string reference_;
  std::vector<std::string> pending_;  // the layers that are not downloaded yet
};

Status pull_from_registry(Exchange& exchange) {
  std::string from = exchange.query("fromImage");
  if (from.ends_with(':')) from.pop_back();
  const std::string name = SHOAL_TRY(name_with_tag(from, exchange.query("tag")));
  containers::PullImageRequest request;
  request.set_name(name);
  request.set_all_tags(!has_tag_or_digest(name));
  request.set_platform(exchange.query("platform"));
  SHOAL_TRY(exchange.registry_auth(*request.mutable_auth()));
  PullLines lines(exchange);
  const Status pulled = exchange.stream(rpc::kStreamPullImage, std::move(request),
                                        [&lines](const auto& step) { return lines.add(step); });
  return pulled ? pulled : report_transfer_error(exchange, pull_failure(pulled.error(), name));
}

Status import_from_body(Exchange& exchange) {
  if (!exchange.has_query("fromSrc")) {
    return invalid_argument("set fromImage to pull an image, or fromSrc=- to import one");
  }
  if (exchange.query("fromSrc") != "-") {
    return invalid_argument(
        "importing from a URL is not supported: use `curl URL | docker import - NAME`");
  }
  containers::ImportImageRequest request;
  if (const std::string repository = exchange.query("repo"); !repository.empty()) {
    request.set_name(SHOAL_TRY(name_with_tag(repository, exchange.query("tag"))));
  }
  if (request.name().find('@') != std::string::npos) {
    return invalid_argument("cannot import digest reference: use NAME[:TAG]");
  }
  for (const std::string& change : requested_changes(exchange)) request.add_changes(change);
  const std::string message = exchange.query("message");
  request.set_comment(message.empty() ? "Imported from -" : message);
  request.set_platform(exchange.query("platform"));
  const auto imported = SHOAL_TRY(exchange.upload(rpc::kImportImage, std::move(request)));
  return send_status_line(exchange, imported.image().id());
}

Status send_push_step(Exchange& exchange, const images::PushProgress& progress) {
  switch (progress.step()) {
    case images::PushProgress::STARTED:
      return send_status_line(exchange,
                              "The push refers to repository [" + progress.repository() + "]");
    case images::PushProgress::LAYER_PREPARING:
      return send_progress(exchange, layer_line(progress.layer(), "Preparing"));
    case images::PushProgress::LAYER_PUSHED:
      return send_progress(exchange, layer_line(progress.layer(), "Pushed"));
    case images::PushProgress::RETRYING:
      return send_status_line(exchange, "Retrying: " + progress.reason());
    case images::PushProgress::TAG_PUSHED:
      SHOAL_TRY(
          send_status_line(exchange, progress.tag() + ": digest: " + progress.digest() +
                                         " size: " + std::to_string(progress.manifest_bytes())));
      return send_progress(
          exchange, Value::object({{"progressDetail", Value::object({})},
                                   {"aux", Value::object({{"Tag", progress.tag()},
                                                          {"Digest", progress.digest()},
                                                          {"Size", progress.manifest_bytes()}})}}));
    default:
      return ok_status();
  }
}

}  // namespace

Status send_progress(Exchange& exchange, const Value& line) {
  if (!exchange.has_responded()) SHOAL_TRY(exchange.begin_stream("application/json"));
  return exchange.write_json_line(line);
}

Status report_transfer_error(Exchange& exchange, const Error& error) {
  return exchange.has_responded() ? send_error_line(exchange, error) : Status(error);
}

// One parameter may hold several lines of a Dockerfile.
std::vector<std::string> requested_changes(const Exchange& exchange) {
  std::vector<std::string> out;
  for (const std::string& changes : exchange.query_all("changes")) {
    for (const std::string_view line : split(changes, '\n')) {
      const size_t start = line.find_first_not_of(kAsciiSpaces);
      if (start != line.npos) out.emplace_back(line.substr(start));
    }
  }
  return out;
}

Result<std::string> requested_platform(const Exchange& exchange, int since) {
  if (exchange.api_version() < since || exchange.query("platform").empty()) return std::string();
  if (exchange.query_all("platform").size() > 1) {
    return invalid_argument("multiple platform parameters are not supported: name one platform");
  }
  const auto platform = parse_json(exchange.query("platform"));
  const auto part = [&platform](std::string_view name) {
    if (!platform || !platform->is_object()) return std::string();
    const boost::json::value* const value = find_json(platform->get_object(), name);
    return value != nullptr && value->is_string() ? std::string(value->get_string()) : "";
  };
  if (part("os").empty() || part("architecture").empty()) {
    return invalid_argument("failed to parse platform " + excerpt(exchange.query("platform")) +
                            R"(: expected JSON such as {"os":"linux","architecture":"amd64"})");
  }
  const std::string variant = part("variant");
  return part("os") + "/" + part("architecture") + (variant.empty() ? "" : "/" + variant);
}

Status handle_image_create(Exchange& exchange) {
  return exchange.query("fromImage").empty() ? import_from_body(exchange)
                                             : pull_from_registry(exchange);
}

// As in Docker, a bad archive is reported inside a 200. A load has no progress to suppress, so its
// output is always that of `quiet`.
Status handle_image_load(Exchange& exchange) {
  containers::LoadImagesRequest request;
  request.set_keep_unnamed(true);
  request.set_platform(SHOAL_TRY(requested_platform(exchange, 48)));
  const auto loaded = exchange.upload(rpc::kLoadImages, std::move(request));
  if (!loaded) return send_error_line(exchange, loaded.error());
  for (const containers::Image& image : loaded->images()) {
    const std::string what = image.name() == image.id() ? "Loaded image ID: " : "Loaded image: ";
    SHOAL_TRY(send_progress(exchange, Value::object({{"stream", what + image.name() + "\n"}})));
  }
  return ok_status();
}

Status handle_image_push(Exchange& exchange) {
  images::PushImageRequest request;
  request.set_name(SHOAL_TRY(name_with_tag(exchange.id(), exchange.query("tag"))));
  request.set_all_tags(!has_tag_or_digest(request.name()));
  request.set_platform(SHOAL_TRY(requested_platform(exchange, 46)));
  SHOAL_TRY(exchange.registry_auth(*request.mutable_auth()));
  const Status pushed =
      exchange.stream(rpc::kPushImage, std::move(request),
                      [&exchange](const auto& step) { return send_push_step(exchange, step); });
  return pushed ? pushed : report_transfer_error(exchange, registry_failure(pushed.error()));
}

Status handle_image_save(Exchange& exchange, const std::vector<std::string>& names) {
  images::SaveImagesRequest request;
  request.mutable_images()->Assign(names.begin(), names.end());
  request.set_platform(SHOAL_TRY(requested_platform(exchange, 48)));
  return with_image_error(exchange.stream(rpc::kSaveImages, std::move(request),
                                          [&exchange](const auto& chunk) -> Status {
                                            if (!exchange.has_responded())
                                              SHOAL_TRY(exchange.begin_stream("application/x-tar"));
                                            return exchange.write(chunk.data());
                                          }));
}

}  // namespace shoal::api::docker
