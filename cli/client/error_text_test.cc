#include "cli/client/error_text.h"

#include <gmock/gmock.h>

#include "base/types/error_reason.h"

namespace shoal::cli {
namespace {

TEST(ErrorText, NamesTheNextStep) {
  using testing::EndsWith;
  const auto text = [](const std::vector<std::string>& words, const Error& error) {
    return error_text(std::get<Invocation>(parse(words)), error);
  };
  const Error late = deadline_exceeded("late");
  EXPECT_THAT(text({"ps"}, late), EndsWith("`shoal doctor`"));
  EXPECT_THAT(text({"-H", "ssh://h1", "ps"}, late), EndsWith("`shoal -H ssh://h1 doctor`"));
  EXPECT_THAT(text({"join", "--token", "T", "192.0.2.1:2377"}, unavailable("late")),
              EndsWith("`shoal doctor 192.0.2.1:2377`"));
  EXPECT_EQ(text({"doctor"}, late), "late");
  EXPECT_EQ(text({"ps"}, not_found("gone")), "gone");
  EXPECT_THAT(text({"deploy"}, unavailable("none").because(ErrorReason::kDaemonUnreachable)),
              EndsWith("`shoal -H ssh://USER@HOST`"));
}

}  // namespace
}  // namespace shoal::cli
