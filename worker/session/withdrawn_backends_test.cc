#include <gtest/gtest.h>

#include "worker/session/catalogue.h"

namespace shoal::worker {
namespace {

struct WithdrawnBackendsTest : testing::Test {
  static constexpr Withdrawal kEnd{Withdrawal::Kind::kFailed, 137, true};

  ServiceDelta list() { return catalogue.apply({.complete = true, .services = {view}}); }
  size_t say(const std::optional<Withdrawal>& withdrawal, const char* node = "owner") {
    ServiceDelta delta;
    catalogue.set_withdrawal({NodeId(node), backend.task}, withdrawal, delta);
    return delta.backends.size();
  }
  bool is_used() const { return !catalogue.backend(view.id, backend.task)->addresses.empty(); }

  ServiceView::Backend backend{TaskId("task"), NodeId("owner"), {{NetworkId("net"), {Ip::v4(9)}}}};
  ServiceView view{.id = ServiceId("web"), .backends = {backend}};
  Catalogue catalogue;
};

TEST_F(WithdrawnBackendsTest, OnlyItsOwnNodeWithdrawsATask) {
  list();
  EXPECT_EQ(say(kEnd, "other"), 0U);
  EXPECT_EQ(say(kEnd), 1U);
  EXPECT_FALSE(is_used());
  EXPECT_EQ(say(Withdrawal{Withdrawal::Kind::kRevoked}), 1U);
  EXPECT_TRUE(is_used());
}

TEST_F(WithdrawnBackendsTest, TheLeaderDoesNotUndoItAndTheCacheStoresOnlyAConfirmedEnd) {
  say(kEnd);
  list();
  const ServiceDelta again = list();
  EXPECT_TRUE(again.services.empty() && again.backends.empty());
  view.name = "renamed";
  list();
  EXPECT_FALSE(is_used());
  EXPECT_TRUE(catalogue.content().services.at(0)->backends.empty());
  view.backends = {backend = {TaskId("second"), backend.node, backend.addresses}};
  list();
  say(Withdrawal{Withdrawal::Kind::kDoubtful});
  EXPECT_FALSE(is_used());
  EXPECT_TRUE(*catalogue.content().services.at(0) == view);
}

TEST_F(WithdrawnBackendsTest, OnlyAConfirmedEndOutlivesItsEntry) {
  list();
  say(Withdrawal{Withdrawal::Kind::kFailed});
  say(std::nullopt);
  EXPECT_TRUE(is_used());
  say(kEnd);
  say(std::nullopt);
  EXPECT_FALSE(is_used());
  view.backends.clear();
  EXPECT_EQ(list().backends.size(), 1U);
  EXPECT_TRUE(catalogue.withdrawn().all().empty());
}

TEST_F(WithdrawnBackendsTest, ALaterReleaseCanExtendTheValue) {
  EXPECT_EQ(encode_withdrawal(kEnd), (Bytes{4, 1, 0, 0, 0, 137}));
  EXPECT_EQ(decode_withdrawal(Bytes{4, 3, 0, 0, 0, 137, 9}), kEnd);
  EXPECT_FALSE(decode_withdrawal(Bytes{5, 1, 0, 0, 0, 137}));
  EXPECT_FALSE(decode_withdrawal(Bytes{4, 1, 0}));
}

}  // namespace
}  // namespace shoal::worker
