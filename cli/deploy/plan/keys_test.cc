#include "cli/deploy/plan/keys.h"

#include <ranges>

#include "base/runtime/files.h"
#include "base/types/format.h"
#include "base/types/strings.h"
#include "cli/deploy/fakes/test_project.h"

namespace shoal::cli::deploy {
namespace {

TEST(ComposeKeys, EveryKeyOfTheSchemaHasOneRow) {
  std::multiset<std::string> known;
  std::set<std::string> sections;
  for (const KeyRow& row : key_rows()) {
    sections.insert(row.section);
    for (const std::string_view key : split(row.keys, ' ')) {
      known.insert(*row.section == '\0' ? std::string(key) : format("{}.{}", row.section, key));
    }
  }
  const std::string listing = read_file("cli/deploy/testdata/schema_keys.txt").value();
  const auto schema = std::ranges::to<std::vector<std::string>>(split(listing, '\n'));
  ASSERT_GT(schema.size(), 250);
  for (const std::string& key : schema) {
    const size_t dot = key.rfind('.');
    // Any other key is below one whose row stands for all of its members.
    if (key.empty() || !sections.contains(dot == std::string::npos ? "" : key.substr(0, dot)))
      continue;
    EXPECT_EQ(known.count(key), 1) << key;
  }
  for (const std::string& key : known) EXPECT_THAT(schema, testing::Contains(key));
}

std::string reference_table(KeyUse use) {
  std::string table = "| In | Keys | Note |\n|---|---|---|\n";
  for (const KeyRow& row : key_rows()) {
    if (row.use != use) continue;
    auto keys = std::ranges::to<std::vector<std::string>>(split(row.keys, ' '));
    for (std::string& key : keys) key = format("`{}`", key);
    std::string note = row.text;
    note[0] = static_cast<char>(std::toupper(note[0]));
    if (row.harmless != nullptr) note += format(". The value `{}` is accepted", row.harmless);
    table +=
        format("| {} | {} | {}. |\n",
               *row.section == '\0' ? "The file" : format("`{}`", row.section), listed(keys), note);
  }
  return table;
}

TEST(ComposeKeys, TheReferenceHasTheTable) {
  const std::string page = read_file("docs/reference/compose.md").value() + "\n";
  for (const KeyUse use :
       {KeyUse::kHonored, KeyUse::kIgnored, KeyUse::kNeedsBuildKit, KeyUse::kRefused}) {
    const std::string table = reference_table(use);
    EXPECT_NE(page.find(table + "\n"), std::string::npos) << "The page needs:\n" << table;
  }
}

TEST(ComposeKeys, ABuilderOfBuildxHonorsTheKeysOfBuildKit) {
  Project project = project_with(R"({"a": {"build": {"ssh": ["default"]}}})");
  project.has_buildkit = true;
  Stack stack;
  check_keys(project, stack);
  EXPECT_THAT(stack.refusals, testing::IsEmpty());
}

}  // namespace
}  // namespace shoal::cli::deploy
