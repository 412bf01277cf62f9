// A node resumes with a leader whose objects have changed in any way meanwhile.
#include "worker/session/offer.h"

#include <gtest/gtest.h>

#include "model/wire/service_messages.h"
#include "worker/session/wire.h"

namespace shoal::worker {
namespace {

class OfferTest : public testing::Test {
 protected:
  static manager::PartPtr encode(const Assignments& lists) {
    dispatch::ManagerMessage message;
    *message.mutable_assignments() = manager::wire::assignments_to_wire(lists);
    return manager::wire::to_part(message);
  }
  template <typename Id>
  Id pick(uint64_t among) {
    const std::string number = std::to_string(rng_.below(among));
    return Id(number + std::string(kIdLength - number.size(), 'x'));
  }

  // Returns the update that a node with a session would get.
  Assignments change_something(uint64_t among) {
    const auto network = pick<NetworkId>(among);
    const auto service = pick<ServiceId>(among);
    const auto task = pick<TaskId>(4);
    const uint64_t choice = rng_.below(12);
    if (choice < 3) {
      leader_.network_changed(network);
      if (choice == 0) return {.removed_networks = {network}};
      manager::Network changed;
      changed.id = network;
      changed.spec.name = network.str() + std::to_string(rng_.below(2));
      return {.networks = {changed}};
    }
    const ServiceView* const known = truth_.service(service);
    if (choice < 6 || known == nullptr) {
      leader_.service_changed(service);
      if (choice == 3) return {.removed_services = {service}};
      ServiceView view = known != nullptr ? *known : ServiceView{.id = service};
      view.name = "s" + std::to_string(rng_.next());
      return {.services = {view}};
    }
    leader_.backend_changed(service, task);
    if (choice < 8) return {.backend_edits = {{service, task}}};
    const Ip address = Ip::v4(0x0a000001U + static_cast<uint32_t>(rng_.below(200)));
    const ServiceView::Backend backend{task, pick<NodeId>(3), {{network, {address}}}, 1};
    return {.backend_edits = {{service, task, backend}}};
  }

  void deliver(const Assignments& update) { offered_.follow(update, node_.apply(update)); }

  // Returns the number of objects that the leader has sent.
  size_t resume() {
    const manager::PartList offer = offered_.offer({});
    manager::PartOffer digests;
    for (const manager::PartPtr& part : offer) digests.push_back(part->digest);
    leader_.refresh(1'000'000);
    const auto difference = manager::compare_parts(leader_.parts(digests), digests, SIZE_MAX / 2);
    dispatch::ManagerMessage message;
    dispatch::Assignments& lists = *message.mutable_assignments();
    lists.set_complete(true);
    lists.set_uses_offer(true);
    for (const uint32_t position : difference.outdated) lists.add_outdated_parts(position);
    for (const auto& part : difference.messages.at(0)) message.MergeFromString(part->bytes);
    const std::vector<size_t> kept = add_confirmed_parts(offer, message).value();
    Assignments complete = from_wire(message.assignments()).value();
    complete.kept_groups = kept;
    deliver(kept.empty() ? complete : offered_.with_removals(complete));
    return difference.messages.at(0).size();
  }

  void expect_same() const {
    const auto same = [](const auto& a, const auto& b) { return *a.second == *b.second; };
    ASSERT_TRUE(std::ranges::equal(node_.networks(), truth_.networks(), same));
    ASSERT_TRUE(std::ranges::equal(node_.services(), truth_.services(), same));
  }

  SeededRng rng_{104};
  Catalogue truth_;
  Catalogue node_;
  OfferedParts offered_{node_};
  manager::SharedParts leader_{encode,
                               {[] { return std::vector<const manager::Node*>(); },
                                [this](const NetworkId& id) -> const manager::Network* {
                                  const auto found = truth_.networks().find(id);
                                  if (found == truth_.networks().end()) return nullptr;
                                  return found->second.get();
                                },
                                [this](const ServiceId& id) { return truth_.service(id); }}};
};

TEST_F(OfferTest, ANodeEndsUpWithTheLeadersObjects) {
  for (int round = 0; round < 200; ++round) {
    const uint64_t among = round < 100 ? 3 : 150;
    for (uint64_t missed = rng_.below(20); missed > 0; --missed) {
      truth_.apply(change_something(among));
    }
    resume();
    ASSERT_NO_FATAL_FAILURE(expect_same()) << round;
    for (int seen = 0; seen < 5; ++seen) {
      const Assignments update = change_something(among);
      truth_.apply(update);
      deliver(update);
    }
    ASSERT_EQ(resume(), 0U) << round;
  }
}

TEST_F(OfferTest, AnOfferHasAFixedSizeAndAMissedChangeCostsItsGroup) {
  for (int i = 0; i < 5000; ++i) truth_.apply(change_something(1000));
  const size_t all = resume();
  ASSERT_GT(all, 2000U);
  EXPECT_LE(offered_.offer({}).size(), manager::PartGroups::kWithoutAddresses);
  truth_.apply(change_something(1000));
  EXPECT_LT(resume(), all / 30);
  expect_same();
}

}  // namespace
}  // namespace shoal::worker
