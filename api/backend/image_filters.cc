#include "api/backend/image_filters.h"

#include <fnmatch.h>

#include <algorithm>
#include <initializer_list>

#include "base/runtime/until.h"
#include "base/types/strings.h"

namespace shoal::api {
namespace {

Error invalid_image_filter(const std::string& text, const std::string& why) {
  constexpr size_t kMaxShownBytes = 64;
  return invalid_argument("invalid filter '" + text.substr(0, kMaxShownBytes) + "': " + why);
}

Status check_image_filter_keys(const Filters& filters,
                               std::initializer_list<std::string_view> keys) {
  if (filters.size() > kMaxFilters) {
    return invalid_argument("too many filters: the limit is " + std::to_string(kMaxFilters));
  }
  for (const resources::Filter& filter : filters) {
    if (std::ranges::count(keys, std::string_view(filter.key())) != 0) continue;
    return invalid_image_filter(filter.key(), "the valid keys are " + join(keys, ", "));
  }
  return ok_status();
}

// `term` is KEY or KEY=VALUE.
bool image_has_label(const images::ImageSummary& image, const std::string& term) {
  const size_t equals = term.find('=');
  const auto label = image.labels().find(term.substr(0, equals));
  return label != image.labels().end() &&
         (equals == std::string::npos || label->second == term.substr(equals + 1));
}

// A shell pattern matches a name with or without its tag or digest.
bool image_name_matches(const std::string& pattern, const std::string& name) {
  const std::string repository = name.substr(0, name.find_first_of(":@", name.rfind('/') + 1));
  return fnmatch(pattern.c_str(), name.c_str(), FNM_PATHNAME) == 0 ||
         fnmatch(pattern.c_str(), repository.c_str(), FNM_PATHNAME) == 0;
}

}  // namespace

Result<ImageFilter> ImageFilter::for_list(const Filters& filters, WallTime now,
                                          const BuildTime& build_time) {
  SHOAL_TRY(check_image_filter_keys(
      filters, {"before", "dangling", "label", "reference", "since", "until"}));
  ImageFilter out;
  for (const resources::Filter& filter : filters) SHOAL_TRY(out.add(filter, now, build_time));
  return out;
}

Result<ImageFilter> ImageFilter::for_prune(const Filters& filters, WallTime now) {
  SHOAL_TRY(check_image_filter_keys(filters, {"dangling", "label", "label!", "until"}));
  ImageFilter out;
  for (const resources::Filter& filter : filters) SHOAL_TRY(out.add(filter, now, {}));
  // Here dangling=false means all images, not only the tagged ones.
  out.dangling_ = out.dangling_.value_or(true) ? std::optional(true) : std::nullopt;
  return out;
}

Status ImageFilter::add(const resources::Filter& filter, WallTime now,
                        const BuildTime& build_time) {
  const std::string& key = filter.key();
  const std::string& value = filter.value();
  if (key == "dangling") {
    const bool wanted = value == "true" || value == "1";
    if ((!wanted && value != "false" && value != "0") || dangling_ == !wanted) {
      return invalid_image_filter("dangling=" + value, "expected either true or false");
    }
    dangling_ = wanted;
  } else if (key == "label") {
    labels_.push_back(value);
  } else if (key == "label!") {
    absent_labels_.push_back(value);
  } else if (key == "reference") {
    patterns_.push_back(value);
  } else {
    const int64_t time = key == "until" ? SHOAL_TRY(parse_until(value, now)).nanoseconds
                                        : SHOAL_TRY(build_time(value));
    if (key == "since") {
      after_ = std::max(after_.value_or(time), time);
    } else {
      before_ = std::min(before_.value_or(time), time);
    }
  }
  return ok_status();
}

bool ImageFilter::keep_matching_names(images::ImageSummary& image) const {
  const auto is_other = [this](const std::string& name) {
    return std::ranges::none_of(
        patterns_, [&name](const std::string& each) { return image_name_matches(each, name); });
  };
  for (auto* names : {image.mutable_tags(), image.mutable_digests()}) {
    names->erase(std::remove_if(names->begin(), names->end(), is_other), names->end());
  }
  return !image.tags().empty() || !image.digests().empty();
}

bool ImageFilter::apply(images::ImageSummary& image) const {
  if (dangling_ && *dangling_ != image.tags().empty()) return false;
  // An image that does not say when it was built is neither older nor newer than anything.
  const int64_t built = image.created_at();
  if (before_ && (built == 0 || built >= *before_)) return false;
  if (after_ && (built == 0 || built <= *after_)) return false;
  const auto has = [&image](const std::string& term) { return image_has_label(image, term); };
  if (!std::ranges::all_of(labels_, has) || std::ranges::any_of(absent_labels_, has)) return false;
  return patterns_.empty() || keep_matching_names(image);
}

}  // namespace shoal::api
