#include "diagnose/bugreport/redactor.h"

#include <gmock/gmock.h>

#include "diagnose/bugreport/documents.h"
#include "proto/containers.pb.h"
#include "proto/control.pb.h"
#include "proto/events.pb.h"

namespace shoal::diagnose::bugreport {
namespace {

using testing::HasSubstr;
using testing::Not;

TEST(Redactor, KeepsMessagesNamesAddressesAndNumbers) {
  Redactor redactor;
  redactor.allow("zq-web.1");
  for (const char* line : {
           "2026-01-02T03:04:05.678Z info node path MTU changed address=10.1.0.2 old=1500",
           "cannot connect to [fd00::1]:2377: Connection refused (4789/udp, 1.5s, 8000-8010).",
           "network \"zq-web.1\" overlaps 10.0.0.0/8 and fd00::/64 on 02:42:0a:00:00:02",
       }) {
    EXPECT_EQ(redactor.redact(line), line);
  }
}

TEST(Redactor, ReplacesUnknownWordsConsistently) {
  Redactor redactor;
  EXPECT_EQ(redactor.redact("cannot use hunter2: hunter2 is not SWMTKN-1-3pu6h"),
            "cannot use [#1]: [#1] is not [#2]");
  for (const char* secret : {"https://user:password@host/v2", "4111-1111-1111-1111", "123456789",
                             "a-secret-token", "c2VjcmV0/cGFzcw", "pässword", "deadbeef"}) {
    EXPECT_THAT(redactor.redact(secret), testing::MatchesRegex(R"(\[#[0-9]+\])")) << secret;
  }
}

TEST(Redactor, ReplacesSecretsThatArePlainWords) {
  Redactor redactor;
  redactor.withhold("PASS=open the network");
  EXPECT_EQ(redactor.redact("exec: \"secret\" failed for /open the network now"),
            "exec: \"[#1]\" failed for [#2] now");
}

TEST(Redactor, RedactsOnlyTheStringsOfAListing) {
  Redactor redactor;
  redactor.allow("zq0");
  EXPECT_EQ(redactor.redact_strings("iifname \"zq0\" zzverb comment \"xq1 \" xq2\"\nzz /* xq3 */"),
            "iifname \"zq0\" zzverb comment \"[#1] \" [#2]\"\nzz /* [#3] */");
}

TEST(Redactor, ReadsJsonLinesOfTheJournal) {
  EXPECT_EQ(Redactor().redact_log(
                R"(shoald[7]: {"time":"2026-01-02","level":"info","msg":"failed","error":"xq1"})"),
            "shoald[7]: 2026-01-02 info failed error=[#1]\n");
}

std::string document_text(const google::protobuf::Message& message) {
  Redactor redactor;
  learn_values(message, redactor);
  return report_document(message, redactor).json();
}

TEST(ReportDocument, ShowsOnlyListedFields) {
  containers::ContainerSpec container;
  container.add_env("KEY=open the network");
  container.set_read_only(true);
  services::Service service;
  service.add_registry_credentials()->set_password("password");
  service.mutable_spec()->set_name("zq");
  service.mutable_spec()->mutable_task()->set_image("user:password@host/image");
  service.mutable_spec()->mutable_task()->set_container(container.SerializeAsString());
  service.mutable_update()->set_message("zq cannot open the network");
  const std::string text = document_text(service);
  EXPECT_THAT(text, HasSubstr(R"("container":{"read_only":true})"));
  EXPECT_THAT(text, HasSubstr("zq cannot [#2]"));
  EXPECT_THAT(text, Not(HasSubstr("password")));

  control::GetJoinTokenResponse unlisted;
  unlisted.set_token("token");
  EXPECT_EQ(document_text(unlisted), "{}");
}

TEST(ReportDocument, DropsTheCommandAndLabelsOfAnEvent) {
  events::Event event;
  event.set_type("container");
  event.set_action("exec_start: login secret");
  (*event.mutable_attributes())["name"] = "zq";
  (*event.mutable_attributes())["code"] = "root";
  EXPECT_EQ(document_text(event),
            R"({"type":"container","action":"exec_start","attributes":{"name":"zq"}})");
}

}  // namespace
}  // namespace shoal::diagnose::bugreport
