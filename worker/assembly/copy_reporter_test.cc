#include "worker/assembly/copy_reporter.h"

#include <gtest/gtest.h>

#include <utility>

#include "base/runtime/system_ports.h"
#include "proto/dispatch.pb.h"

namespace shoal::worker {
namespace {

TEST(CopyReporter, AnAnswerIsListedAfterItsQuestion) {
  Strand strand;
  strand.start("test");
  SystemClock clock;
  std::function<void(Result<CopyReporter::Copies>)> listing;
  std::vector<dispatch::CopyReport> sent;
  std::optional<CopyReporter> reporter;
  const auto finish = [&](const CopyReporter::Copies& found) {
    strand.call([&] { std::exchange(listing, nullptr)(found); });
    strand.call([] {});
  };
  strand.call([&] {
    reporter.emplace([&](const auto& done) { listing = done; },
                     [&](dispatch::CopyReport report) { sent.push_back(std::move(report)); },
                     strand, clock);
    reporter->on_session(true);
    reporter->on_question(7);
  });
  finish({{"data"}});
  finish({{"data"}});
  strand.call([&] {
    reporter->on_session(false);
    reporter->on_session(true);
  });
  finish({{"data"}});
  strand.call([&] { reporter.reset(); });
  strand.stop();

  ASSERT_EQ(sent.size(), 3U);
  EXPECT_EQ(sent[0].question(), 0U);
  EXPECT_EQ(sent[0].list_size(), 1);
  EXPECT_EQ(sent[1].question(), 7U);
  EXPECT_TRUE(sent[1].unchanged());
  EXPECT_EQ(sent[2].question(), 0U);
  EXPECT_EQ(sent[2].list_size(), 1) << "a new session gets the whole list";
}

}  // namespace
}  // namespace shoal::worker
