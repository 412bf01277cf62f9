#include "manager/control/encryption.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace shoal::manager::control {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

Node node(const std::string& hostname, bool key, std::vector<std::string> features) {
  Node out;
  out.id = NodeId(std::string(kIdLength, hostname.back()));
  out.description.hostname = hostname;
  if (key) out.description.tunnel_key = std::string(kTunnelKeySize, hostname.back());
  out.description.features = std::move(features);
  return out;
}

NetworkSpec encrypted(const std::string& back_end = "") {
  NetworkSpec out;
  out.options["encrypted"] = "";
  if (!back_end.empty()) out.options["encryption"] = back_end;
  return out;
}

const Node kWhole = node("h1", true, {"vxlan", "tun"});
const Node kOld = node("h2", false, {"vxlan"});
const Node kBare = node("h3", true, {"vxlan"});
const Node kUnknownFeatures = node("h4", true, {});
const Node kBoth = node("h5", true, {"vxlan", "tun", "esp"});
const Node kEspAlone = node("h6", true, {"vxlan", "esp"});

TEST(EncryptionTest, WhoCannotEncryptIsRefusedWithTheReason) {
  EXPECT_TRUE(check_can_encrypt("h1", kWhole.description, encrypted()).ok());
  const Error old = check_can_encrypt("h2", kOld.description, encrypted()).error();
  EXPECT_EQ(old.code, ErrorClass::kUnimplemented);
  EXPECT_THAT(old.message, HasSubstr("node h2 cannot use an encrypted network"));
  EXPECT_THAT(old.message, HasSubstr("no encryption key"));
  EXPECT_THAT(check_can_encrypt("h3", kBare.description, encrypted()).error().message,
              HasSubstr("load the tun module there"));
  NodeDescription odd = kWhole.description;
  odd.tunnel_key.pop_back();
  EXPECT_FALSE(check_can_encrypt("h1", odd, encrypted()).ok()) << "a key of another length is none";
}

TEST(EncryptionTest, AHostWithoutTheTunnelGetsANoticeWithARemedy) {
  EXPECT_EQ(encryption_notice(kWhole.description), "");
  EXPECT_THAT(encryption_notice(kBare.description), HasSubstr("cannot encrypt overlay traffic"));
  EXPECT_THAT(encryption_notice(kBare.description), HasSubstr("`modprobe tun`"));
  EXPECT_THAT(encryption_notice(kEspAlone.description), HasSubstr("only if that overlay uses"));
}

TEST(EncryptionTest, EachBackEndHasNeedsOfItsOwn) {
  EXPECT_TRUE(check_can_encrypt("h6", kEspAlone.description, encrypted("esp")).ok());
  EXPECT_FALSE(check_can_encrypt("h6", kEspAlone.description, encrypted("tunnel")).ok());
  const Error error = check_can_encrypt("h1", kWhole.description, encrypted("esp")).error();
  EXPECT_EQ(error.code, ErrorClass::kUnimplemented);
  EXPECT_THAT(error.message, HasSubstr("load the esp4, esp6 and xfrm_user modules there"));
  EXPECT_THAT(
      encryption_warnings(encrypted("esp"), {&kBoth, &kWhole}),
      ElementsAre(HasSubstr(
          "node h1 cannot use this network, because there is no kernel support for IPsec")));
}

TEST(EncryptionTest, TheTunnelIsChosenUnlessOnlyEspWorksEverywhere) {
  const auto chosen = [](NetworkSpec spec, const std::vector<const Node*>& nodes) {
    choose_back_end(spec, nodes);
    return is_by_esp(spec) ? "esp" : "tunnel";
  };
  for (const std::string asked : {"", "auto"}) {
    EXPECT_STREQ(chosen(encrypted(asked), {&kBoth, &kBoth}), "tunnel");
    EXPECT_STREQ(chosen(encrypted(asked), {&kBoth, &kEspAlone}), "esp");
    EXPECT_STREQ(chosen(encrypted(asked), {&kWhole, &kEspAlone}), "tunnel") << "h1 has no ESP";
    EXPECT_STREQ(chosen(encrypted(asked), {&kUnknownFeatures, &kEspAlone}), "tunnel");
  }
  EXPECT_STREQ(chosen(encrypted("tunnel"), {&kEspAlone}), "tunnel");
  EXPECT_STREQ(chosen(encrypted("esp"), {&kWhole}), "esp");
  EXPECT_STREQ(chosen(NetworkSpec(), {&kEspAlone}), "tunnel") << "it is not encrypted at all";
}

TEST(EncryptionTest, WarningsNameTheNodes) {
  EXPECT_THAT(encryption_warnings(encrypted(), {&kWhole, &kUnknownFeatures}), IsEmpty());
  EXPECT_THAT(
      encryption_warnings(encrypted(), {&kWhole, &kOld, &kBare}),
      ElementsAre(HasSubstr("node h2 cannot use this network, because no encryption key"),
                  HasSubstr("node h3 cannot use this network, because there is no working")));
  const std::vector<const Node*> many(7, &kOld);
  EXPECT_THAT(encryption_warnings(encrypted(), many),
              ElementsAre(HasSubstr("nodes h2, h2, h2, h2, h2 and 2 more cannot")));
}

TEST(EncryptionTest, InspectSaysWhichBackEndAndWhy) {
  NetworkSpec spec;
  EXPECT_THAT(explain_encryption(spec, {&kOld}), IsEmpty());
  spec.options["encrypted"] = "";
  EXPECT_THAT(explain_encryption(spec, {&kWhole}),
              ElementsAre(HasSubstr("by the userspace tunnel, which works on every kernel")));
  spec.options["encryption"] = "tunnel";
  EXPECT_THAT(explain_encryption(spec, {&kOld}),
              ElementsAre(HasSubstr("(option encryption=tunnel)"), HasSubstr("h2")));
  spec.options["encryption"] = "esp";
  EXPECT_THAT(explain_encryption(spec, {&kBoth, &kEspAlone}),
              ElementsAre(HasSubstr("by kernel IPsec ESP (option encryption=esp); the tunnel needs "
                                    "/dev/net/tun, which is missing on node h6")));
}

}  // namespace
}  // namespace shoal::manager::control
