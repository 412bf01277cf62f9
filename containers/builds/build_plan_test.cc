#include "containers/builds/build_plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <random>

#include "containers/builds/cache_from.h"

namespace shoal::worker {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

class BuildPlanning : public ::testing::Test {
 protected:
  // Returns the new Dockerfile, or the error.
  std::string planned(const std::string& dockerfile) const {
    const auto plan = plan_build(dockerfile, inputs);
    return plan ? plan->dockerfile : plan.error().message;
  }

  // Returns the first of the user's steps that leaves the cache if `input` changes.
  std::string first_miss(const std::string& dockerfile, std::string& input) const {
    const std::string before = planned(dockerfile);
    input += "2";
    const std::string after = planned(dockerfile);
    if (before == after) return "";
    const std::string rest(std::ranges::mismatch(before, after).in2, after.end());
    const size_t start = rest.find('\n') + 1;
    return rest.substr(start, rest.find('\n', start) - start);
  }

  static std::string repeated(const std::string& text, int count) {
    std::string all;
    for (int i = 0; i < count; ++i) all += text;
    return all;
  }

  std::string files;
  std::string generation;
  BuildInputs inputs{.images = {{"base", {.env = {"HOME=/home/me"}}}},
                     .context_digest = [this](const std::string&) { return "files" + files; },
                     .generation = [this](const std::string&) { return generation; }};
};

TEST_F(BuildPlanning, AnArgumentCountsFromItsFirstUse) {
  for (const std::string step :
       {"ENV A=$V", "env A ${V}", "LABEL a=${X:-$V}", "USER $V", "WORKDIR /$V", "EXPOSE $V",
        "VOLUME [\"/$V\"]", "STOPSIGNAL $V", "COPY a /$V", "ADD --chown=$V a /", "RUN env"}) {
    EXPECT_EQ(first_miss("FROM base\nRUN a\nARG V\nENV B=$VV\n" + step, inputs.arguments["V"]),
              step);
  }
  EXPECT_EQ(first_miss("FROM base\nRUN a\nENV A=$B", inputs.arguments["V"]), "");
}

TEST_F(BuildPlanning, AnArgumentCountsThroughOtherArgumentsAndTriggers) {
  inputs.images["parent"].triggers = {"ARG V", "ARG W=$V"};
  for (const std::string head :
       {"ARG V\nARG W=x$V\nFROM base\nARG W\n", "FROM base\nARG V\nARG W=${V#v}\n", "FROM parent\n",
        "FROM base AS a\nONBUILD ARG V\nFROM a\nARG W=$V\n",
        "FROM base\nRUN cat <<<word\nARG V\nARG W=$V\n"}) {
    EXPECT_EQ(first_miss(head + "USER $W", inputs.arguments["V"]), "USER $W") << head;
  }
  EXPECT_EQ(first_miss("FROM base\nARG Né\nUSER $Né", inputs.arguments["Né"]), "USER $Né");
}

TEST_F(BuildPlanning, OtherInputsCountToo) {
  EXPECT_EQ(first_miss("FROM scratch\nCOPY a /", inputs.predefined["TARGETARCH"]), "COPY a /");
  EXPECT_EQ(first_miss("FROM base\nRUN a", generation), "RUN a");
  const std::string mounts =
      "FROM base AS a\nFROM base\nRUN --mount=from=base,target=/m one\n"
      "RUN --mount=target=/m two\nRUN --mount=from=A,target=/m three";
  EXPECT_THAT(first_miss(mounts, files), HasSubstr(" two"));
  EXPECT_THAT(first_miss(mounts, inputs.nonce), HasSubstr("from=a three"));
}

TEST_F(BuildPlanning, CacheImagesSupplyStepsUpToTheFirstKey) {
  const auto with_two_images = [this](const std::string& dockerfile) {
    return plan_build(dockerfile, inputs, {{"base", 2}})->dockerfile;
  };
  const std::string stages = "FROM base AS a\nRUN a\nFROM a\nRUN b\n";
  EXPECT_THAT(with_two_images(stages), HasSubstr("AS a\nFROM base\nRUN a\nRUN b\nLABEL"));
  EXPECT_THAT(with_two_images("FROM base\nRUN a\nRUN b\nRUN c"), HasSubstr("a\nRUN b\nLABEL"));
  EXPECT_THAT(with_two_images("FROM base\nRUN a\nCOPY --chown=1 b /"), HasSubstr("RUN a\nLABEL"));
  EXPECT_THAT(with_two_images("FROM base AS a\nARG V\nFROM a\nRUN b"), HasSubstr("FROM a\nLABEL"));
  generation = "after --no-cache";
  EXPECT_EQ(with_two_images(stages), planned(stages));
}

TEST_F(BuildPlanning, MountOptionsMeanWhatTheyDoInDocker) {
  const auto plan = plan_build(
      "FROM base\nARG U=7\nENV D a, b\n"
      "RUN --mount=Type=Cache,dst=$HOME/c/,uid=$U,sharing=private,ro=false \\\n"
      " --mount=\"target=/$D e\",rw=false --mount=type=tmpfs,target=t,size=1m "
      "--mount=type=secret,id=a,env=A true",
      inputs);
  ASSERT_TRUE(plan.ok()) << plan.error().message;
  ASSERT_EQ(plan->mounts.size(), 3U);
  const RunMount& cache = plan->mounts[0];
  EXPECT_EQ(cache.id, "/home/me/c");
  EXPECT_TRUE(cache.uid == 7 && cache.sharing == CacheSharing::kPrivate && !cache.read_only);
  EXPECT_TRUE(plan->mounts[1].type == "bind" && plan->mounts[1].read_only);
  EXPECT_EQ(parse_run_mount(plan->mounts[1].text)->target, "/a, b e");
  EXPECT_EQ(plan->mounts[2].size, 1 << 20);
  EXPECT_THAT(plan->warnings, HasSubstr("no secrets"));
  EXPECT_THAT(
      plan_build("FROM base\nFROM base\nRUN --mount=type=cache,from=0,dst=/c a", inputs)->warnings,
      HasSubstr("only for this build"));
}

TEST_F(BuildPlanning, TheDefaultIdOfACacheIsItsCleanTarget) {
  for (const auto& [target, id] : BuildVariables{
           {"r", "r"}, {"./a/..//r/", "r"}, {"../r", "../r"}, {"/r", "/r"}, {"/../r/.", "/r"}}) {
    EXPECT_EQ(parse_run_mount("type=cache,target=" + target)->id, id);
  }
}

TEST_F(BuildPlanning, OtherMountsAreRefusedIfTheirStageIsNeeded) {
  for (const auto& [options, error] :
       BuildVariables{{"type=volume,target=/a", "mount type"},
                      {"target=/a,U", "invalid field"},
                      {"target=/a,uid=1", "no option \"uid\""},
                      {"source=a", "no target"},
                      {"from=$NONE,target=/a", "is empty"},
                      {"from=9,target=/a", "cannot find the stage"},
                      {"target=$ODD", "cannot expand"},
                      {"type=cache,dst=/a,src=b", "needs from"},
                      {"type=cache,dst=/a,sharing=x", "sharing \""},
                      {"type=cache,dst=/a,from=base,uid=1", "source="},
                      {"type=ssh,required", "needs BuildKit"}}) {
    const std::string stages =
        "FROM base\nENV ODD=${HOME%e}\nRUN --mount=" + options + " a\nFROM base\n";
    EXPECT_THAT(planned(stages + "COPY --from=0 a b"), HasSubstr(error));
    EXPECT_EQ(planned(stages), "FROM base\nFROM base\n");
  }
}

TEST_F(BuildPlanning, ATriggerCopiesFromAnImageUnlessAStageHasItsName) {
  inputs.images["parent"].triggers = {"COPY --from=tools a b"};
  inputs.add_image = [](const std::string& name) { return "id-of-" + name; };
  EXPECT_THAT(planned("FROM parent"), HasSubstr("--from=id-of-tools a b"));
  EXPECT_THAT(planned("FROM base AS tools\nFROM parent"), HasSubstr("--from=tools a b"));
  EXPECT_THAT(planned("FROM base AS a\nONBUILD RUN --mount=from=tools,dst=/t b\nFROM a"),
              HasSubstr("from=id-of-tools b"));
}

TEST_F(BuildPlanning, LinkIsDroppedAndHereDocumentsCountInNeededStages) {
  EXPECT_THAT(planned("FROM base\nCOPY --link --chown=1 a b"), HasSubstr("COPY --chown=1 a b"));
  const std::string stage = "FROM base\nRUN a 3<<E\n E\nFROM text\nE\n";
  EXPECT_TRUE(plan_build(stage, inputs)->has_here_documents);
  EXPECT_FALSE(plan_build(stage + "FROM base", inputs)->has_here_documents);
}

TEST_F(BuildPlanning, InputIsBounded) {
  const std::string large = "FROM base\nENV A=x\n" + repeated("ENV A=$A$A\n", 16);
  inputs.images["parent"].triggers.assign(4096, "USER a");
  std::string names = "ARG";
  for (int i = 0; i < 5000; ++i) names.append(" A").append(std::to_string(i));
  for (const auto& [dockerfile, error] :
       BuildVariables{{"ARG A=x\n" + repeated("ARG A=$A$A\n", 40), "128 KiB"},
                      {large + repeated("ENV A $A $A\n", 40), "128 KiB"},
                      {large + repeated("ENV A=${A#y}$A\n", 40), "128 KiB"},
                      {large + "LABEL a=" + repeated("$A", 17), "1 MiB"},
                      {large + repeated("LABEL a=$A\n", 300), "16 MiB"},
                      {large + repeated("FROM 0\n", 300), "16 MiB"},
                      {large + repeated("USER a\n", 4096), "4096 instructions"},
                      {large + repeated("RUN --mount=dst=/a b\n", 1025), "1024 mounts"},
                      {large + "RUN --mount=dst=/$A b", "16 KiB"},
                      {large + "COPY <<E /f\n" + repeated("$A\n", 17) + "E", "1 MiB"},
                      {large + repeated("ADD <<E /f\n$A$A\nE\n", 200), "16 MiB"},
                      {large + "RUN a <<<E\nENV A=$A$A$A\nE", "128 KiB"},
                      {large + "RUN a ' <<E '\nENV A=$A$A$A\nE", "128 KiB"},
                      {large + "ONBUILD USER <<E\nENV A=$A$A$A\nE", "128 KiB"},
                      {large + "RUN " + repeated("<<A ", 257), "256 here-documents"},
                      {large + "RUN " + std::string(65532, 'x'), "65535 bytes"},
                      {"FROM parent", "4096 instructions"},
                      {large + "RUN --mount=dst=/a " + repeated("b \\\n", 40000), "65535 bytes"},
                      {large + "RUN --mount=dst=/" + repeated("${B:-", 17) + repeated("}", 17),
                       "bad substitution"},
                      {names, "4096 variables"}}) {
    EXPECT_THAT(planned(dockerfile).substr(0, 1000), HasSubstr(error));
  }
}

TEST_F(BuildPlanning, RandomTextIsPlannedOrRefused) {
  const std::vector<std::string> parts = {"\nFROM base\n",
                                          "\nFROM 0\n",
                                          "\nRUN --mount=",
                                          "\nARG ",
                                          "\nENV ",
                                          "\nONBUILD ",
                                          "FROM ",
                                          "\nCOPY --",
                                          "from=",
                                          "dst=",
                                          "0",
                                          ",",
                                          "\\",
                                          "<<A",
                                          "A",
                                          "=",
                                          " ",
                                          "\"",
                                          "$",
                                          "${",
                                          "\n"};
  std::mt19937 random(1);  // NOLINT(cert-msc51-cpp): the test must be repeatable.
  for (int round = 0; round < 2000; ++round) {
    std::string text;
    for (int i = 0; i < 20; ++i) text += parts[random() % parts.size()];
    const auto plan = plan_build(text, inputs);
    ASSERT_TRUE(plan || plan.error().code == ErrorClass::kInvalidArgument) << text;
  }
}

TEST_F(BuildPlanning, AStartIntervalIsTakenFromBuildahAndInheritedByLaterStages) {
  const std::string check = "FROM scratch AS a\nHEALTHCHECK --retries=2 --start-interval=";
  const auto plan = plan_build(check + "2s CMD true\nFROM a\n", inputs);
  ASSERT_TRUE(plan.ok());
  EXPECT_EQ(plan->start_interval, 2'000'000'000);
  EXPECT_THAT(plan->dockerfile, HasSubstr("HEALTHCHECK --retries=2 CMD true"));
  EXPECT_FALSE(plan_build(check + "soon CMD true\n", inputs).ok());
}

TEST_F(BuildPlanning, TheImageHasItsLabelsAndNoKeys) {
  const std::string config = *finish_config(
      R"({"config":{"Labels":{"shoal.cache-key":"1","a":"old"}},"history":[
          {"created_by":"/bin/sh -c #(nop) LABEL shoal.cache-key=1","empty_layer":true},
          {"created_by":"/bin/sh -c --mount=target=/dev/.shoal-mount-1,type=tmpfs make"}]})",
      {{"a", "new"}});
  EXPECT_THAT(config,
              HasSubstr(R"({"a":"new"}},"history":[{"created_by":"/bin/sh -c --mount make"}])"));
  EXPECT_THAT(config, Not(HasSubstr("shoal")));
}

}  // namespace
}  // namespace shoal::worker
