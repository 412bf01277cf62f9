#include "api/docker/read_only/field_list.h"

#include <gtest/gtest.h>

#include <boost/json/serialize.hpp>

#include "base/codec/json.h"

namespace shoal::api::docker {
namespace {

TEST(FieldList, EmptiesWhatIsNotListed) {
  auto document =
      *parse_json(R"([{"Id":"a","New":"x","Pid":7,"Config":{"Env":["x"],"Labels":{"k":"v"}},)"
                  R"("Nets":{"n":{"IP":"i","Opts":{"x":"x"}}},"Odd":["x"]}])");
  FieldList("Config{Labels} Nets{*{IP}}  Odd{A} Id").apply(document);
  EXPECT_EQ(boost::json::serialize(document),
            R"([{"Id":"a","New":"","Pid":7,"Config":{"Env":[],"Labels":{"k":"v"}},)"
            R"("Nets":{"n":{"IP":"i","Opts":{}}},"Odd":[""]}])");
}

}  // namespace
}  // namespace shoal::api::docker
