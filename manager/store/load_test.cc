// A loaded store has the indexes and allocators of the store that applied the commands.
#include <algorithm>
#include <numeric>

#include "manager/store/store_fixture.h"
#include "manager/store/text_order.h"

namespace shoal::manager {
namespace {

using testing::HasSubstr;

TEST(TextOrderTest, AgreesWithAStableSort) {
  SeededRng rng(3);
  std::vector<std::string> texts;
  for (int i = 0; i < 3000; ++i) {
    // Long common prefixes, duplicates, and lengths on both sides of a multiple of eight.
    std::string text(rng.next() % 20, 'p');
    for (uint64_t n = rng.next() % 7; n > 0; --n) text += "ap\xff"[rng.next() % 3];
    texts.push_back(text);
  }
  std::vector<size_t> expected(texts.size());
  std::iota(expected.begin(), expected.end(), 0);
  std::ranges::stable_sort(expected, [&](size_t a, size_t b) { return texts[a] < texts[b]; });
  const auto text_of = [&](size_t i) { return std::string_view(texts[i]); };
  EXPECT_EQ(text_order(texts.size(), text_of), expected);
  EXPECT_TRUE(text_order(0, text_of).empty());
}

class StoreLoadTest : public StoreTest {
 protected:
  static constexpr int kNames = 60;
  static constexpr const char* kNetworks[] = {"shop", "six"};

  // Both networks have the same names. Some have capitals, and some addresses are quarantined.
  StoreLoadTest() {
    for (const std::string network : kNetworks) {
      CreateNetwork create = network_op(network);
      create.spec.ipv6 = network == "six";
      run(create);
      for (int i = 0; i < kNames; ++i) {
        const AttachEndpoint op = attach_anew(network, name(i));
        EXPECT_TRUE(run(op).answer.ok());
        if (i % 7 == 0) run(DetachEndpoint{op.id, {}});
      }
    }
    add_service("web");
    add_service("db");
  }

  static std::string name(int i) {
    return (i % 3 == 0 ? "A-long-common-prefix-" : "a-long-common-prefix-") + std::to_string(i);
  }
  template <typename Id>
  Id random_id() {
    std::array<uint8_t, 16> bytes{};
    rng_.fill(bytes);
    return Id::from_random(bytes);
  }
  NodeId random_node() { return id_of<NodeId>("h" + std::to_string(1 + rng_.next() % 3)); }
  AttachEndpoint attach_anew(const std::string& network, const std::string& endpoint) {
    return {random_id<EndpointId>(), id_of<NetworkId>(network), random_node(), {endpoint, {}, {}}};
  }
  void add_service(const std::string& service) {
    CreateService create;
    create.id = id_of<ServiceId>(service);
    create.spec.name = service;
    create.spec.task.image = "image:1";
    for (const char* network : kNetworks) {
      create.spec.task.networks.push_back({id_of<NetworkId>(network), {}, {}});
    }
    ChangeTasks change;
    change.service = create.id;
    change.revision = std::get<Service>(*run(create).answer).revision;
    for (uint32_t slot = 1; slot <= 20; ++slot) {
      const NodeId node = slot % 5 == 0 ? NodeId() : random_node();
      change.create.push_back({random_id<TaskId>(), slot, 0, node, ""});
    }
    EXPECT_TRUE(run(change).answer.ok());
  }

  std::vector<Object> shuffled_objects() {
    std::vector<Object> objects = store_.objects();
    for (size_t i = objects.size(); i > 1; --i) std::swap(objects[i - 1], objects[rng_.next() % i]);
    return objects;
  }
  Status load_into(Store& loaded, const std::vector<Object>& objects, bool backwards) const {
    for (const Object& object : objects) loaded.load(object);
    if (!backwards) return loaded.finish_load(store_.applied_index());
    return loaded.finish_load(store_.applied_index(), [](const auto& jobs) {
      std::for_each(jobs.rbegin(), jobs.rend(), [](const auto& job) { job(); });
    });
  }

  // Returns the answers of every index of endpoints and tasks.
  std::vector<std::string> index_contents(const Store& store) const {
    std::vector<std::string> lines;
    const auto list = [&lines](const std::string& title, const auto& objects) {
      lines.push_back(title);
      for (const auto* object : objects) lines.push_back(object->id.str());
    };
    for (const Network* network : store.networks()) {
      list("network", store.endpoints_of(network->id));
      for (const SubnetUsage& usage : store.usage(network->id, now_)) {
        lines.push_back(std::to_string(usage.used) + " " + std::to_string(usage.quarantined));
      }
    }
    for (const Node* node : store.nodes()) {
      list("endpoints of a node", store.endpoints_of_node(node->id));
      list("tasks of a node", store.tasks_of_node(node->id));
    }
    for (const Service* service : store.services()) {
      list("VIPs", store.vips_of(service->id));
      list("tasks of a service", store.tasks_of(service->id));
      for (const Task* task : store.tasks_of(service->id)) {
        list("endpoints of a task", store.endpoints_of_task(task->id));
      }
    }
    for (const Endpoint* endpoint : store.endpoints()) {
      for (const NetworkId& network : {endpoint->network_id, NetworkId()}) {
        const auto found = store.find_endpoint(network, endpoint->spec.name);
        lines.push_back(found ? (*found)->id.str() : found.error().message);
      }
    }
    return lines;
  }

  // Applies the operation to both stores, and returns the error message or "".
  std::string run_in_both(Store& loaded, const Operation& operation) {
    const Outcome here = run(operation);
    const Outcome there = loaded.apply(store_.applied_index(), {now_, seed_, operation});
    EXPECT_TRUE(here.changes == there.changes);
    std::string error = here.answer ? "" : here.answer.error().message;
    EXPECT_EQ(there.answer ? "" : there.answer.error().message, error);
    return error;
  }

  SeededRng rng_{5};
};

TEST_F(StoreLoadTest, EveryIndexIsAsBeforeInAnyOrderOfObjectsAndJobs) {
  ASSERT_EQ(store_.task_count(), 40U);
  for (const bool backwards : {false, true}) {
    Store loaded;
    ASSERT_TRUE(load_into(loaded, shuffled_objects(), backwards).ok());
    EXPECT_TRUE(loaded.objects() == store_.objects());
    EXPECT_EQ(index_contents(loaded), index_contents(store_));
  }
}

TEST_F(StoreLoadTest, NamesAddressesAndMacsAreTakenAndReleasedAsBefore) {
  Store loaded;
  ASSERT_TRUE(load_into(loaded, shuffled_objects(), false).ok());
  for (const Object& object : store_.objects()) {
    const auto* endpoint = std::get_if<Endpoint>(&object);
    if (endpoint == nullptr || !endpoint->service_id.empty()) continue;
    const std::string network = store_.network(endpoint->network_id)->spec.name;
    std::string other_case = endpoint->spec.name;
    other_case[0] = other_case[0] == 'a' ? 'A' : 'a';
    AttachEndpoint op = attach_anew(network, other_case);
    EXPECT_THAT(run_in_both(loaded, op), HasSubstr(endpoint->spec.name + "\" already exists"));
    op.spec.name = "other";
    op.spec.mac = endpoint->mac;
    EXPECT_THAT(run_in_both(loaded, op), HasSubstr("used by endpoint \"" + endpoint->spec.name));
    op.spec.mac.reset();
    op.spec.addresses = {endpoint->addresses.back().ip};
    EXPECT_THAT(run_in_both(loaded, op), HasSubstr("use by endpoint \"" + endpoint->spec.name));

    EXPECT_EQ(run_in_both(loaded, DetachEndpoint{endpoint->id, {}}), "");
    op.spec.name = other_case;
    op.spec.mac = endpoint->mac;
    EXPECT_EQ(run_in_both(loaded, op), "");
  }
  // The allocators hand out the same addresses until the subnet is full.
  std::string error;
  for (int i = 0; error.empty(); ++i) {
    error = run_in_both(loaded, attach_anew("six", "filler" + std::to_string(i)));
  }
  EXPECT_THAT(error, HasSubstr("has no free IPv4 address"));
  EXPECT_EQ(index_contents(loaded), index_contents(store_));
}

TEST_F(StoreLoadTest, TheErrorNamesTheFirstEndpointThatConflicts) {
  const Endpoint original = **store_.find_endpoint(id_of<NetworkId>("shop"), name(1));
  std::vector<Endpoint> bad(6, original);
  for (size_t i = 0; i < bad.size(); ++i) {
    bad[i].id = random_id<EndpointId>();
    bad[i].spec.name = "bad" + std::to_string(i);
    bad[i].mac = Mac::from_random(rng_.next());
    bad[i].addresses = {prefix("10.0.0.24" + std::to_string(i) + "/24")};
  }
  bad[0].id = original.id;
  bad[1].spec.name = original.spec.name;
  bad[2].mac = original.mac;
  bad[3].addresses = original.addresses;
  bad[4].addresses = {prefix("10.0.0.250/24"), prefix("10.0.0.251/24"), prefix("10.0.0.252/24")};
  bad[5].network_id = id_of<NetworkId>("gone");
  for (size_t round = 0; round < bad.size(); ++round) {
    std::vector<Object> objects = shuffled_objects();
    objects.insert(objects.end(), bad.begin(), bad.end());
    Store loaded;
    const Status status = load_into(loaded, objects, round % 2 == 0);
    ASSERT_FALSE(status.ok());
    EXPECT_EQ(status.error().code, ErrorClass::kDataLoss);
    EXPECT_THAT(status.error().message,
                HasSubstr("endpoint " + bad[0].id.str() +
                          (round == 5 ? " has no network" : " conflicts with another endpoint")));
    std::rotate(bad.begin(), bad.begin() + 1, bad.end());
  }
}

TEST_F(StoreLoadTest, ATaskThatIsStoredTwiceIsNamed) {
  const Task task = *store_.tasks_of(id_of<ServiceId>("web")).back();
  std::vector<Object> objects = shuffled_objects();
  objects.emplace_back(task);
  Store loaded;
  const Status status = load_into(loaded, objects, false);
  ASSERT_FALSE(status.ok());
  EXPECT_THAT(status.error().message, HasSubstr("task " + task.id.str() + " is stored twice"));
}

}  // namespace
}  // namespace shoal::manager
