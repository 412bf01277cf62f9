// The filters of the image list that Docker clients see, and those of the image prune. As in
// filters.h, an image must match every key, and a mistake is kInvalidArgument.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "api/backend/filters.h"
#include "proto/images.pb.h"

namespace shoal::api {

class ImageFilter {
 public:
  // Returns when the image that a reference names was built.
  using BuildTime = std::function<Result<int64_t>(const std::string& reference)>;

  static Result<ImageFilter> for_list(const Filters& filters, WallTime now,
                                      const BuildTime& build_time);
  // Only dangling images match, unless a filter says dangling=false.
  static Result<ImageFilter> for_prune(const Filters& filters, WallTime now);

  // Returns whether the image matches, and removes the names that "reference" does not match.
  bool apply(images::ImageSummary& image) const;
  bool only_dangling() const { return dangling_ == true; }

 private:
  Status add(const resources::Filter& filter, WallTime now, const BuildTime& build_time);
  bool keep_matching_names(images::ImageSummary& image) const;

  std::optional<bool> dangling_;
  std::optional<int64_t> before_;
  std::optional<int64_t> after_;
  std::vector<std::string> labels_;
  std::vector<std::string> absent_labels_;
  std::vector<std::string> patterns_;
};

}  // namespace shoal::api
