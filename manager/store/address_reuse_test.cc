// A full subnet reuses quarantined addresses, but only if the command says so.
#include "manager/store/store_fixture.h"

namespace shoal::manager {
namespace {

// The network "tiny" has five addresses. Three are in use, and .5 and then .3 are in quarantine.
class AddressReuseTest : public StoreTest {
 protected:
  AddressReuseTest() {
    CreateNetwork network = network_op("tiny");
    network.spec.subnets.emplace_back().subnet = prefix("10.9.0.0/29");
    EXPECT_EQ(refusal(network), "");
    for (const char* name : {"a2", "a3", "a4", "a5", "a6"}) attach("tiny", "h2", name);
    for (const char* name : {"a5", "a3"}) {
      detach(name);
      now_ = now_ + std::chrono::seconds(1);
    }
  }

  void report_fixed_addresses(std::vector<Ip> fixed) {
    UpdateNode update;
    update.id = id_of<NodeId>("h1");
    update.description.emplace().local_ranges.fixed = std::move(fixed);
    EXPECT_EQ(refusal(update), "");
  }

  // Applies the operation as the leader would propose it.
  Outcome propose(Operation operation) {
    Command command{now_, ++seed_, std::move(operation)};
    command.avoided = store_.addresses_to_avoid(command.operation);
    command.reuse_quarantined = store_.needs_address_reuse(command.operation);
    return store_.apply(store_.applied_index() + 1, command);
  }
};

TEST_F(AddressReuseTest, TheOldestAddressComesFirst) {
  for (const auto& [name, address] : {std::pair("b", "10.9.0.5"), {"c", "10.9.0.3"}}) {
    const Outcome outcome = propose(attach_op("tiny", "h2", name));
    ASSERT_TRUE(outcome.answer.ok()) << outcome.answer.error().message;
    EXPECT_EQ(std::get<Endpoint>(*outcome.answer).addresses[0].ip, ip(address));
  }
  EXPECT_EQ(store_.usage(id_of<NetworkId>("tiny"), now_)[0].quarantined, 0U);
  EXPECT_FALSE(propose(attach_op("tiny", "h2", "d")).answer.ok());
}

TEST_F(AddressReuseTest, AnEntryOfAnOldLogIsStillRefused) {
  EXPECT_THAT(refusal(attach_op("tiny", "h2", "b")), testing::HasSubstr("2 quarantined"));
}

TEST_F(AddressReuseTest, NothingIsReusedWhileAddressesAreFree) {
  EXPECT_EQ(refusal(network_op("wide")), "");
  EXPECT_FALSE(store_.needs_address_reuse(attach_op("wide", "h2", "b"), 252));
  EXPECT_TRUE(store_.needs_address_reuse(attach_op("wide", "h2", "b"), 253));
  EXPECT_FALSE(store_.needs_address_reuse(network_op("third"), 1000));
}

TEST_F(AddressReuseTest, VirtualIpsAndTasksReuseAddresses) {
  CreateService create{id_of<ServiceId>("web"), {}};
  create.spec.name = "web";
  create.spec.task.image = "web:1";
  create.spec.task.networks.emplace_back().network = id_of<NetworkId>("tiny");
  ASSERT_TRUE(propose(create).answer.ok());
  EXPECT_EQ(store_.vips_of(create.id).at(0)->addresses[0].ip, ip("10.9.0.5"));
  ChangeTasks change{create.id, store_.service(create.id)->revision};
  change.create.push_back({id_of<TaskId>("t"), 1, 0, id_of<NodeId>("h2")});
  ASSERT_TRUE(propose(change).answer.ok());
  EXPECT_EQ(store_.endpoints_of_task(id_of<TaskId>("t")).at(0)->addresses[0].ip, ip("10.9.0.3"));
}

TEST_F(AddressReuseTest, TheFixedAddressOfAStoppedContainerComesLast) {
  report_fixed_addresses({ip("10.9.0.2"), ip("10.9.0.5"), ip("10.8.0.5")});
  EXPECT_THAT(store_.addresses_to_avoid(attach_op("tiny", "h2", "b")),
              testing::ElementsAre(ip("10.9.0.5")));
  for (const auto& [name, address] : {std::pair("b", "10.9.0.3"), {"c", "10.9.0.5"}}) {
    const Outcome outcome = propose(attach_op("tiny", "h2", name));
    ASSERT_TRUE(outcome.answer.ok()) << outcome.answer.error().message;
    EXPECT_EQ(std::get<Endpoint>(*outcome.answer).addresses[0].ip, ip(address));
  }
}

}  // namespace
}  // namespace shoal::manager
