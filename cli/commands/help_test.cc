#include "cli/commands/help.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <ranges>

#include "base/types/strings.h"
#include "cli/commands/invocation.h"
#include "cli/render/wrap_help.h"

namespace shoal::cli {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

std::string printed_for(const std::string& line) {
  const auto parsed = parse(std::ranges::to<std::vector<std::string>>(split(line, ' ')));
  return std::holds_alternative<Message>(parsed) ? std::get<Message>(parsed).text : "";
}

Invocation invocation_for(const std::string& line) {
  EXPECT_EQ(printed_for(line), "") << line;
  return std::get<Invocation>(parse(std::ranges::to<std::vector<std::string>>(split(line, ' '))));
}

// `path` is empty or ends with a space.
void check_help(const std::string& path, bool common) {
  const std::string text = printed_for(path + "--help");
  EXPECT_THAT(text, testing::Not(testing::ContainsRegex(" (TEXT|U?INT|FLOAT)[ :=\n]| in \\[")))
      << path;
  EXPECT_TRUE(!common || text.find("\nExamples:\n") != text.npos) << path;
  const auto letters = [](std::string all) {
    std::erase_if(all, [](char c) { return c == ' ' || c == '\n' || c == '\\'; });
    return all;
  };
  for (const size_t width : {40U, 80U}) {
    const std::string wrapped = wrap_help(text, width);
    for (const std::string_view line : split(wrapped, '\n')) EXPECT_LE(line.size(), width) << line;
    EXPECT_EQ(letters(wrapped), letters(text));
  }
  std::string section;
  for (const std::string& line : std::ranges::to<std::vector<std::string>>(split(text, '\n'))) {
    if (!line.starts_with("  ")) {
      section = line;
    } else if (section == "Examples:") {
      EXPECT_EQ(printed_for(line.substr(std::string_view("  shoal ").size())), "") << line;
    } else if (section.ends_with("Commands:")) {
      const std::string name = line.substr(2, line.find_first_of(" ,", 2) - 2);
      check_help(std::string(path).append(name).append(" "), section == "Common Commands:");
    }
  }
}

TEST(Help, HasGroupsPlaceholdersAndExamplesThatParse) {
  EXPECT_THAT(printed_for("--help"), HasSubstr("\nCommon Commands:\n  init "));
  EXPECT_THAT(printed_for("--help"), HasSubstr("(1 to 3600; default 30)"));
  check_help("", false);
}

TEST(Help, AnErrorPointsToItsOwnCommand) {
  EXPECT_THAT(printed_for("service ls --fast"), HasSubstr("Run 'shoal service ls --help'"));
  EXPECT_THAT(printed_for("container rm"), HasSubstr("Run 'shoal container rm --help'"));
  EXPECT_THAT(printed_for("service lss"), HasSubstr("Run 'shoal service --help'"));
}

TEST(Operands, TwoDashesEndTheOptions) {
  EXPECT_THAT(invocation_for("rm a -- -f --help ++").containers,
              ElementsAre("a", "-f", "--help", "++"));
  EXPECT_THAT(invocation_for("-- container -- stop -- a").containers, ElementsAre("a"));
  EXPECT_EQ(std::get<BackupCommand>(invocation_for("backup -- -x").command).file, "-x");
  for (const char* line :
       {"exec -- a ls -- -l", "exec a -- ls -- -l", "service exec -t a -- ls -- -l"}) {
    const auto exec =
        std::get<ExecCommand>(std::get<ContainerCommand>(invocation_for(line).command));
    EXPECT_THAT(exec.command, ElementsAre("ls", "--", "-l")) << line;
  }
  for (const char* line :
       {"run -d -- box ls", "service create -- box ls", "service scale a=1 -- b=2", "ps --"}) {
    EXPECT_EQ(printed_for(line), "") << line;
  }
  EXPECT_THAT(printed_for("run -- --privileged box"), HasSubstr("begins with a dash"));
  EXPECT_THAT(printed_for("ps -- -a"), HasSubstr("not expected"));
}

TEST(PortForwardParse, TakesOneTcpPort) {
  const auto local = [](const char* line) {
    return std::get<PortForwardCommand>(invocation_for(line).command).local.str();
  };
  EXPECT_EQ(local("port-forward db 5432"), "127.0.0.1:5432");
  EXPECT_EQ(local("port-forward --address ::1 db.2 9000:80"), "[::1]:9000");
  EXPECT_EQ(
      std::get<PortForwardCommand>(invocation_for("port-forward --node h2 db 80").command).node,
      "h2");
  for (const std::string ports : {"0", "65536", "80:", "1:2:3", "53/udp", "http"}) {
    EXPECT_THAT(printed_for("port-forward db " + ports), HasSubstr("invalid ports"));
  }
}

}  // namespace
}  // namespace shoal::cli
