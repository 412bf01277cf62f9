#include "diagnose/verdict/workloads/findings.h"

#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include "diagnose/verdict/trace/published_ports.h"
#include "diagnose/verdict/workloads/denials.h"
#include "diagnose/verdict/workloads/projects.h"
#include "model/services.h"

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

TEST(Symptoms, ThrottlingIsAWarningOnlyForAServerThatIsMostlyHeldBack) {
  EXPECT_THAT(codes_for("throttled_percent: 90"), ElementsAre("N cpu-throttled"));
  EXPECT_THAT(codes_for("throttled_percent: 5 listens: true"), ElementsAre("N cpu-throttled"));
  EXPECT_THAT(codes_for("throttled_percent: 90 listens: true"), ElementsAre("W cpu-throttled"));
}

TEST(DeadPorts, AreProblemsOnceTheProgramHasHadTimeToListen) {
  PublishingContainer web{.uptime = std::chrono::seconds(30), .ports = {{8080, 80}}};
  const auto judge = [&web](const std::string& socket) {
    return codes_of(
        judge_published_ports(web, std::array{message_from<agent::ListeningSocket>(socket)}));
  };
  const std::string served = "address: '0.0.0.0' port: 80";
  EXPECT_THAT(judge(served), IsEmpty());
  EXPECT_THAT(judge(served + " queued: 9"), IsEmpty());
  EXPECT_THAT(judge("address: '10.0.1.2' port: 80"), IsEmpty());
  EXPECT_THAT(judge(served + " udp: true"), ElementsAre("E nothing-listening"));
  EXPECT_THAT(judge("address: '127.0.0.1' port: 80"), ElementsAre("E listening-on-loopback"));
  web.ports[0].addresses = {*Ip::parse("10.0.0.2")};
  EXPECT_THAT(judge("address: '10.0.1.2' port: 80"), ElementsAre("E nothing-listening"));
  for (uint16_t port = 3000; port < 3003; ++port) web.ports.push_back({port, port});
  EXPECT_THAT(judge(served), IsEmpty());
  web.ports.push_back({443, 443});
  EXPECT_THAT(judge(served), ElementsAre("W nothing-listening"));
  web.uptime = std::chrono::seconds(29);
  EXPECT_THAT(judge(served), ElementsAre("N nothing-listening"));
}

TEST(Denials, OfAnEndedJobLastUntilItRunsAgainOrIsAllowed) {
  const auto node = message_from<agent::ListFlowsResponse>(
      "flows { client { kind: SERVICE name: 'dump' } server { kind: SERVICE name: 'db' } "
      "protocol: 6 port: 80 verdict: DENIED }");
  const auto judge = [&node](const std::string& rules, manager::TaskState state, int64_t minute) {
    doctor::ServiceListing listing;
    listing.services = message_from<control::ListServicesResponse>(
        "services { service { id: 'a' spec { name: 'dump' } } } services { service { id: 'b' "
        "spec { name: 'db' labels { key: 'shoal.allow.in' value: '" +
        rules + "' } } } }");
    services::Task& task = *listing.tasks.add_tasks()->mutable_task();
    task.set_service_id("a");
    task.set_created_at(minute * 60'000'000'000);
    task.mutable_status()->set_at(task.created_at());
    task.mutable_status()->set_state(static_cast<uint32_t>(state));
    return codes_of(judge_denials(node, WallTime() + std::chrono::hours(8), listing));
  };
  EXPECT_THAT(judge("none", manager::TaskState::kFailed, 0), ElementsAre("W policy-denied"));
  EXPECT_THAT(judge("none", manager::TaskState::kComplete, 0), ElementsAre("N policy-denied"));
  EXPECT_THAT(judge("none", manager::TaskState::kFailed, 1), IsEmpty());
  EXPECT_THAT(judge("dump:80", manager::TaskState::kFailed, 0), IsEmpty());
}

TEST(ProjectRemedies, NameTheComposeFileOnlyForADeployedProject) {
  auto service = message_from<services::Service>(
      "spec { name: 'shop_web' labels { key: 'com.docker.stack.namespace' value: 'shop' } }");
  Finding finding =
      about_service(message_from<Finding>("remedy: 'Update it.'"), "shop_web", "raise `cpus`");
  advise_project(service, finding);
  EXPECT_EQ(finding.remedy(), "Update it.");
  (*service.mutable_spec()->mutable_labels())["com.docker.compose.project"] = "shop";
  advise_project(service, finding);
  EXPECT_EQ(finding.remedy(),
            "Edit service web in the Compose file of project shop: raise `cpus`. Then run `shoal "
            "deploy`.");
}

}  // namespace
}  // namespace shoal::diagnose::workloads
