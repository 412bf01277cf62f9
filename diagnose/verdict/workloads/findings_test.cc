#include "diagnose/verdict/workloads/findings.h"

#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

namespace shoal::diagnose::workloads {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

template <typename Message>
Message message_from(const std::string& text) {
  Message out;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &out)) << text;
  return out;
}

std::vector<std::string> codes_of(const std::vector<Finding>& findings) {
  std::vector<std::string> out;
  out.reserve(findings.size());
  for (const Finding& each : findings)
    out.push_back(
        Finding::Severity_Name(each.severity()).substr(0, 1).append(" ").append(each.code()));
  return out;
}

std::vector<std::string> codes_for(const std::string& symptoms) {
  return codes_of(judge_symptoms("h1", message_from<agent::Symptoms>(symptoms)));
}

TEST(Symptoms, ABusyServerIsNoFault) {
  const std::string queue = "queues { listener { queued: 400 backlog: 511 } oldest_ms: ";
  EXPECT_THAT(codes_for(queue + "2900 }"), IsEmpty());
  EXPECT_THAT(codes_for(queue + "3000 }"), ElementsAre("E accept-queue-stalled"));
  EXPECT_THAT(codes_for(queue + "1 } stopped: true"), ElementsAre("E accept-queue-stalled"));
}

TEST(Symptoms, OnlyAnAttemptAtAnAddressWithoutAnOwnerIsAWarning) {
  auto symptoms = message_from<agent::Symptoms>(
      "vacancies { address: '10.0.0.2' overlay: true } vacancies { address: '10.0.0.3' overlay: "
      "true port: 80 }");
  EXPECT_THAT(codes_of(judge_symptoms("h1", symptoms)),
              ElementsAre("W stale-address", "N stale-address"));
  drop_owned_addresses(std::array{message_from<common::Endpoint>("addresses: '10.0.0.3/24'")},
                       symptoms);
  EXPECT_THAT(codes_of(judge_symptoms("h1", symptoms)), ElementsAre("N stale-address"));
}

TEST(Denials, CountOnlyWhileTheyAreRecentAndUnresolved) {
  const auto judge = [](const std::string& flows, int seconds) {
    return codes_of(judge_denials(message_from<agent::ListFlowsResponse>(flows),
                                  WallTime() + std::chrono::seconds(seconds)));
  };
  const std::string flow = "flows { client { kind: SERVICE name: 'web' } port: 80 ";
  EXPECT_THAT(judge(flow + "verdict: DENIED }", 59), ElementsAre("W policy-denied"));
  EXPECT_THAT(judge(flow + "verdict: DENIED direction: OUT }", 59), ElementsAre("N policy-denied"));
  EXPECT_THAT(judge(flow + "verdict: DENIED }", 61), IsEmpty());
  EXPECT_THAT(judge(flow + "verdict: WOULD_DENY }", 1), IsEmpty());
  EXPECT_THAT(judge(flow + "verdict: DENIED }" + flow + "last: 5 }", 1), IsEmpty());
}

TEST(FloatingIps, FailOnlyIfTheHolderAnswersAtItsOwnAddress) {
  const auto judge = [](const std::string& floating, const std::string& own) {
    const auto answer = message_from<agent::ProbeFloatingIpsResponse>(
        "addresses { address: 'a' state: 'held' floating {" + floating + "} own {" + own + "} }");
    return judge_floating_ips({{"h2", answer}}).at("a").result();
  };
  const std::string ping = "ping { outcome: ANSWERED }";
  EXPECT_EQ(judge("", ping), Hop::FAILED);
  EXPECT_EQ(judge(ping, "connect { outcome: ANSWERED }"), Hop::FAILED);
  EXPECT_EQ(judge("connect { outcome: REFUSED }", ping), Hop::PASSED);
  EXPECT_EQ(judge("", ""), Hop::SKIPPED);
}

}  // namespace
}  // namespace shoal::diagnose::workloads
