#include "cli/client/filters.h"

#include <gtest/gtest.h>

namespace shoal::cli {
namespace {

TEST(ParseFilters, SplitsAtTheFirstEqualsSign) {
  const Filters filters = parse_filters({"label=tier=1", "label!=old"}).value();
  EXPECT_EQ(filters[0].key() + " " + filters[0].value(), "label tier=1");
  EXPECT_EQ(filters[1].key() + " " + filters[1].value(), "label! old");
  EXPECT_EQ(parse_filters({"name"}).error().code, ErrorClass::kInvalidArgument);
}

TEST(ParseFilters, SendsTimesInUtc) {
  EXPECT_EQ(parse_filters({"until=2026-01-02T03:00:00+02:00"}).value()[0].value(),
            "2026-01-02T01:00:00.000000000Z");
  EXPECT_FALSE(parse_filters({"until=soon"}).ok());
}

}  // namespace
}  // namespace shoal::cli
