#include "vxlan/filter/foreign_nat.h"

#include <gtest/gtest.h>

#include <map>

#include "vxlan/filter/nft_testing.h"

namespace shoal::vxlan::foreign {
namespace {

using NatRuleset = std::map<std::string, std::vector<nft::Rule>>;

// Returns the batch for a table whose base chain is "base".
Bytes exemptions_of(const NatRuleset& ruleset, bool return_exempts = false) {
  NatChain chain{.postrouting = true, .return_exempts = return_exempts, .name = "base"};
  chain.read_rules = [&](const std::string& name) -> Result<std::vector<Bytes>> {
    std::vector<Bytes> rules;
    for (const nft::Rule& rule : ruleset.at(name)) rules.push_back(nft::encoded(rule));
    return rules;
  };
  return encode_nat_exemptions({&chain, 1}).value();
}

nft::Rule leaving_by(std::string_view link) { return nft::Rule().is(nft::kOifname, link); }

TEST(NatExemptions, TranslationsAndAnAcceptWithoutConditionsNeedNoCopy) {
  EXPECT_EQ(exemptions_of({{"base",
                            {leaving_by("eth0").masquerade(), nft::Rule().jump("inner"),
                             nft::Rule().count("all").accept(), leaving_by("wg0").accept()}},
                           {"inner", {leaving_by("lo").leave(), leaving_by("eth1").drop()}}}),
            Bytes());
}

TEST(NatExemptions, OnlyTheRulesThatLeadToAnAcceptAreCopied) {
  const Bytes batch =
      exemptions_of({{"base",
                      {leaving_by("translated").masquerade(), leaving_by("unrelated").jump("other"),
                       leaving_by("diverted").go_to("other"), leaving_by("entered").jump("inner"),
                       leaving_by("afterwards").leave()}},
                     {"other", {nft::Rule().masquerade()}},
                     {"inner", {leaving_by("excepted").leave(), nft::Rule().accept()}}});
  for (const char* link : {"diverted", "entered", "excepted"}) {
    EXPECT_TRUE(as_text(batch).contains(link)) << link;
  }
  for (const char* link : {"translated", "unrelated", "afterwards"}) {
    EXPECT_FALSE(as_text(batch).contains(link)) << link;
  }
}

TEST(NatExemptions, AChosenSourceReplacesOnlyAMasqueradeThatNamesNoSource) {
  const auto is_replaced = [](const nft::Rule& rule) {
    NatChain chain{.postrouting = true, .name = "base"};
    chain.read_rules = [&](const std::string&) -> Result<std::vector<Bytes>> {
      return std::vector<Bytes>{nft::encoded(rule)};
    };
    const ChosenSources chosen = {{Family::kV4, NatSet()}};
    const Bytes batch = encode_nat_exemptions({&chain, 1}, chosen).value();
    return as_text(batch).contains("choose_source");
  };
  const Ip address = Ip::v4({192, 0, 2, 1});
  EXPECT_TRUE(is_replaced(leaving_by("eth0").masquerade()));
  EXPECT_FALSE(is_replaced(leaving_by("eth0").is(nft::kIpSaddr, address).masquerade()));
  EXPECT_FALSE(is_replaced(leaving_by("eth0").accept()));
}

TEST(NatExemptions, AReturnFromIptablesPostroutingEqualsAnAccept) {
  const NatRuleset returning = {{"base", {leaving_by("wg0").leave()}}};
  const NatRuleset accepting = {{"base", {leaving_by("wg0").accept()}}};
  EXPECT_EQ(exemptions_of(returning, true), exemptions_of(accepting));
  EXPECT_NE(exemptions_of(accepting), Bytes());
  EXPECT_EQ(exemptions_of(returning, false), Bytes());
}

}  // namespace
}  // namespace shoal::vxlan::foreign
