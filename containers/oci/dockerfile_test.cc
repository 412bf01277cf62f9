#include "containers/oci/dockerfile.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>

namespace shoal::worker {
namespace {

// Returns the Dockerfile with each image in angle brackets, or the error.
std::string with_marked_images(std::string_view dockerfile, const BuildVariables& arguments = {},
                               const std::string& target = "") {
  const auto mark = [](const std::string& name,
                       const std::string& platform) -> Result<std::string> {
    if (name == "missing") return not_found("no such image");
    return "<" + name + (platform.empty() ? "" : "|" + platform) + ">";
  };
  const auto text =
      pin_base_images(dockerfile, {{"BUILDPLATFORM", "linux/amd64"}}, arguments, target, mark);
  return text ? *text : text.error().message;
}

TEST(Dockerfile, StagesAndScratchAreNotImages) {
  EXPECT_EQ(with_marked_images("FROM go:1 AS Build\nfrom build\nFROM scratch\n"
                               "COPY --from=BUILD /a /a\nCOPY --from=0 /b /b\n"
                               "COPY --chown=1 --from=tools:2 /c /c\n"
                               "RUN --mount=type=bind,from=data,target=/d echo --from=x\n"),
            "FROM <go:1> AS Build\nfrom build\nFROM scratch\n"
            "COPY --from=BUILD /a /a\nCOPY --from=0 /b /b\n"
            "COPY --chown=1 --from=<tools:2> /c /c\n"
            "RUN --mount=type=bind,from=<data>,target=/d echo --from=x\n");
}

TEST(Dockerfile, OnlyDeclaredGlobalArgumentsAreExpanded) {
  const std::string head = "ARG A=\"web\" B\nARG C=${A}:${B:-1}\n";
  EXPECT_EQ(with_marked_images(head + "FROM $C$D\nARG A=x\nFROM $A", {{"D", "x"}}),
            head + "FROM <web:1>\nARG A=x\nFROM <web>");
  EXPECT_EQ(with_marked_images(head + "FROM --platform=$BUILDPLATFORM $C${B:+-slim}", {{"B", "2"}}),
            head + "FROM --platform=linux/amd64 <web:2-slim|linux/amd64>");
}

TEST(Dockerfile, StagesAfterTheTargetAreLeftOut) {
  EXPECT_EQ(with_marked_images("FROM a AS dev\nRUN x\nFROM missing\n", {}, "DEV"),
            "FROM <a> AS dev\nRUN x\n");
}

TEST(Dockerfile, OnlyInstructionsNameImages) {
  for (const std::string rest :
       {"RUN echo \\\n  # a comment\n\n  from missing\n", "# FROM missing\n",
        "RUN python3 <<-'END'\nfrom missing import x\n\tEND\n"}) {
    EXPECT_EQ(with_marked_images("FROM a\n" + rest + "FROM b\n"),
              "FROM <a>\n" + rest + "FROM <b>\n");
  }
  EXPECT_EQ(with_marked_images("RUN echo $((1 << 2)) $((1 <<n))\nFROM b"),
            "RUN echo $((1 << 2)) $((1 <<n))\nFROM <b>");
  EXPECT_EQ(with_marked_images("\xEF\xBB\xBF# escape=`\r\nFROM `\r\n a\r\nRUN c:\\\r\nFROM b"),
            "# escape=`\r\nFROM <a>\n\nRUN c:\\\r\nFROM <b>");
}

TEST(Dockerfile, AnErrorNamesItsInstruction) {
  EXPECT_EQ(with_marked_images("FROM missing"), "\"FROM missing\": no such image");
  EXPECT_THAT(with_marked_images("FROM ${A"), ::testing::HasSubstr("bad substitution"));
  EXPECT_THAT(with_marked_images("FROM 'a"), ::testing::HasSubstr("not closed"));
}

TEST(Dockerfile, ExpansionIsBounded) {
  std::string doubling = "ARG A=x\n";
  std::string nested = "FROM ";
  for (int i = 0; i < 100; ++i) {
    doubling += "ARG A=$A$A\n";
    nested += "${A:-";
  }
  EXPECT_LT(with_marked_images(doubling + "FROM $A").size(), 2000U);
  EXPECT_THAT(with_marked_images(nested + std::string(100, '}')),
              ::testing::HasSubstr("bad substitution"));
}

TEST(Dockerfile, NestingAndGlobalNamesHaveExactLimits) {
  std::string name = "a";
  for (int i = 0; i < 16; ++i) name.insert(0, "${A:-").append("}");
  EXPECT_EQ(with_marked_images("FROM " + name), "FROM <a>");
  EXPECT_THAT(with_marked_images("FROM ${A:-" + name + "}"),
              ::testing::HasSubstr("bad substitution"));
  const std::string longest = "ARG " + std::string(512, 'A');
  EXPECT_EQ(with_marked_images(longest), longest);
  EXPECT_THAT(with_marked_images(longest + "A"), ::testing::HasSubstr("512 bytes"));
}

TEST(Dockerfile, RandomTextWithoutImagesStaysAsItIs) {
  const std::vector<std::string> parts = {"RUN ", "COPY ", "ADD ", "\n", "\\", "#", "<<", "E",
                                          " ",    "\r",    "\t",   "--", "\"", "$", "`"};
  std::mt19937 random(1);  // NOLINT(cert-msc51-cpp): the test must be repeatable.
  for (int round = 0; round < 2000; ++round) {
    std::string text;
    for (int i = 0; i < 20; ++i) text += parts[random() % parts.size()];
    ASSERT_EQ(with_marked_images(text), text);
  }
}

}  // namespace
}  // namespace shoal::worker
