#include "cli/client/system/stack_files.h"

#include <gmock/gmock.h>
#include <unistd.h>

#include <array>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "api/view/flow_view.h"
#include "base/runtime/unique_fd.h"

namespace shoal::cli {
namespace {

using testing::HasSubstr;

std::string printed_suggestion() {
  diagnose::GetFlowsResponse response;
  response.add_warnings("h2 did not answer.");
  diagnose::PolicySuggestion& suggestion = *response.add_suggestions();
  suggestion.mutable_subject()->set_kind(agent::FlowPeer::SERVICE);
  suggestion.mutable_subject()->set_stack("shop");
  suggestion.set_key("db");
  (*suggestion.mutable_labels())["shoal.policy"] = "enforce";
  return suggestions_yaml(response);
}

std::string stack_file_text(const std::string& path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return text.str();
}

TEST(StackFiles, TheVersionIsThatOfTheTopLevel) {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"version: \"3.9\"\nservices: {}\n", "3.9"},
      {"\xef\xbb\xbf# version: '2'\r\n---\r\nversion : '3'  # old\r\n", "3"},
      {"%YAML 1.1\n---\n  services:\n    version: {image: a}\n  'version': \"3.10\"", "3.10"},
      {"version:\n  # below\n  !!str &v 3.7\n", "3.7"},
      {"versions: '1'\nservices:\n  a:\n    environment:\n      version: '7'\n", ""},
      {"services: {}\n---\nversion: '3.9'\n", ""},
      {R"({"x-a": {"version": "1", "b": "\"}, version: 2"}, "version":"3.6"})", "3.6"},
      {"--- { services: {a: {version: '1'}},\n  version: '3.5' }", "3.5"},
      {"{\"unfinished", ""},
      {"version: &", ""},
      {"", ""}};
  for (const auto& [text, version] : cases) EXPECT_EQ(stack_file_version(text), version) << text;
}

TEST(StackFiles, OnlyASuggestionGetsAnotherVersion) {
  const std::string printed = printed_suggestion();
  for (const std::string version : {"3.9", "3", ""}) {
    const std::string matched = suggestion_with_version(printed, version).value_or("");
    EXPECT_EQ(stack_file_version(matched), version);
    EXPECT_TRUE(matched.ends_with(printed.substr(printed.find("\nservices:"))));
  }
  EXPECT_EQ(suggestion_with_version(printed, "3.8"), std::nullopt);
  EXPECT_EQ(suggestion_with_version(printed.substr(printed.find("version")), "3.9"), std::nullopt);
  EXPECT_EQ(suggestion_with_version("# Stack a\nversion: \"3.8\"\nservices: {}\n", "3.9"),
            std::nullopt);
}

class StackArguments : public testing::Test {
 protected:
  StackArguments() {
    std::ofstream(stack_) << "version: '3.9'\n";
    std::ofstream(policy_) << printed_suggestion();
  }
  ~StackArguments() override {
    std::filesystem::remove(stack_);
    std::filesystem::remove(policy_);
  }

  const std::string stack_ = testing::TempDir() + "shoal-stack-" + std::to_string(getpid());
  const std::string policy_ = stack_ + "-policy";
};

TEST_F(StackArguments, EverySpellingOfTheFlagIsUnderstood) {
  const std::vector<std::vector<std::string>> commands = {
      {"-c", stack_, "-c", policy_},
      {"-qc", stack_, "--compose-file=" + policy_},
      {"--compose-file", stack_, "-c" + policy_},
      {"-c=" + stack_ + "," + policy_ + "," + policy_}};
  for (std::vector<std::string> arguments : commands) {
    ASSERT_TRUE(match_suggestion_versions(arguments).ok());
    const std::string& last = arguments.back();
    ASSERT_THAT(last, testing::Not(HasSubstr(policy_)));
    EXPECT_EQ(stack_file_version(stack_file_text(last.substr(last.rfind("/dev/fd/")))), "3.9");
  }
}

TEST_F(StackArguments, OtherCommandsStayAsTheyAre) {
  const std::vector<std::vector<std::string>> commands = {{"-c", policy_},
                                                          {"-c", policy_, "-c", stack_},
                                                          {"-c", stack_ + "-none", "-c", policy_},
                                                          {"-c", stack_, "-c", "/", "-c"},
                                                          {"-c", stack_, "--", "-c", policy_}};
  for (const std::vector<std::string>& before : commands) {
    std::vector<std::string> arguments = before;
    EXPECT_TRUE(match_suggestion_versions(arguments).ok());
    EXPECT_EQ(arguments, before);
  }
}

TEST_F(StackArguments, APipeKeepsItsContentForTheClient) {
  std::array<int, 2> ends{};
  ASSERT_EQ(pipe(ends.data()), 0);
  const UniqueFd reader(ends[0]);
  const std::string path = "/dev/fd/" + std::to_string(reader.get());
  ASSERT_EQ(write(UniqueFd(ends[1]).get(), "version: '3'", 12), 12);
  std::vector<std::string> arguments = {"-c", path, "-c", policy_};
  ASSERT_TRUE(match_suggestion_versions(arguments).ok());
  EXPECT_EQ(stack_file_text(arguments[1]), "version: '3'");
  EXPECT_EQ(stack_file_version(stack_file_text(arguments[3])), "3");
}

}  // namespace
}  // namespace shoal::cli
