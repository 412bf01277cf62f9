#include "cli/client/remote/ssh_target.h"

#include <gmock/gmock.h>

#include "cli/commands/invocation.h"

namespace shoal::cli {
namespace {

TEST(SshTarget, ReadsUserHostAndPort) {
  const auto parts = [](const char* url) {
    const Result<SshTarget> target = parse_ssh_target(url);
    return target ? target->user + " " + target->host + " " + target->port : "refused";
  };
  EXPECT_EQ(parts("ssh://prod/"), " prod ");
  EXPECT_EQ(parts("ssh://ci@corp@h1.example:2222"), "ci@corp h1.example 2222");
  EXPECT_EQ(parts("ssh://[2001:db8::1]"), " 2001:db8::1 ");
  EXPECT_EQ(parts("ssh://ci@[2001:db8::1]:22"), "ci 2001:db8::1 22");
  for (const char* url : {"h1", "tcp://h1", "ssh://", "ssh://@h1", "ssh://-v", "ssh://a b",
                          "ssh://h1:", "ssh://h1:65536", "ssh://2001:db8::1", "ssh://h1/a.sock"}) {
    EXPECT_EQ(parts(url), "refused") << url;
  }
  EXPECT_THAT(parse_ssh_target("ssh://ci:hunter2@h1").error().message,
              testing::Not(testing::HasSubstr("hunter2")));
}

TEST(SshTarget, QuotesTheRemoteCommand) {
  EXPECT_EQ(ssh_session_command("/d", {"a", "", "it's $x"}).back(), R"(exec 'a' '' 'it'\''s $x')");
}

TEST(SshTarget, AVpnSharesNoConnectionAndNoSocket) {
  EXPECT_THAT(ssh_socket_command({"ci", "h1", ""}, "/tmp/a", "/run/b", 30),
              ::testing::IsSupersetOf(std::vector<std::string>{
                  "-oControlPath=none", "-oStreamLocalBindMask=0177", "-L/tmp/a:/run/b", "-lci"}));
}

TEST(SshTarget, TheFlagPrecedesAnyCommand) {
  using Words = std::vector<std::string>;
  for (const Words& flag : {Words{"-H", "ssh://h1"}, Words{"-Hssh://h1"}, Words{"-H=ssh://h1"},
                            Words{"--host", "ssh://h1"}, Words{"--host=ssh://h1"}}) {
    for (Words words : {Words{"ps"}, Words{"deploy"}, Words{"compose", "up", "-d"}}) {
      words.insert(words.begin(), flag.begin(), flag.end());
      const auto parsed = parse(words);
      ASSERT_TRUE(std::holds_alternative<Invocation>(parsed)) << testing::PrintToString(words);
      EXPECT_EQ(std::get<Invocation>(parsed).host, "ssh://h1");
    }
  }
  // An unset variable must not select the local daemon.
  EXPECT_TRUE(std::holds_alternative<Message>(parse({"-H", "", "ps"})));
}

}  // namespace
}  // namespace shoal::cli
