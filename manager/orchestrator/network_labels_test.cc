// Refusals and warnings for a service's policy, floating addresses and port labels.
#include "manager/orchestrator/network_labels.h"

#include "manager/control/service_slots.h"
#include "manager/orchestrator/handover_fixture.h"
#include "manager/orchestrator/service_warnings.h"
#include "manager/wire/store_wire.h"
#include "model/lan_options.h"

namespace shoal::manager {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class NetworkLabelsTest : public HandoverTest {
 protected:
  NetworkLabelsTest() {
    NetworkSpec ingress{.name = "ingress", .ingress = true};
    apply(CreateNetwork{id_of<NetworkId>("ingress"), ingress});
    web_.ports = {{80, 8080}};
  }

  ServiceSpec with(const Labels& labels) const {
    ServiceSpec out = web_;
    out.labels = labels;
    return out;
  }
  std::string check(const ServiceSpec& spec, const Service* before = nullptr) const {
    const Status status = control::check_service_labels(store_, spec, before,
                                                        [this](const auto&) { return container_; });
    return status ? "" : status.error().message;
  }
  std::string check(const std::string& key, const std::string& value) const {
    return check(with({{key, value}}));
  }
  NetworkUse add_network(const std::string& name, const std::string& driver, Labels options = {}) {
    CreateNetwork op = network_op(name);
    op.spec.driver = driver;
    op.spec.swarm_scope = driver != "overlay";
    op.spec.options = std::move(options);
    apply(op);
    return {op.id};
  }
  Result<Command> attach_with(const std::string& network, const PolicyText& policy) {
    return control::attach_endpoint(store_, {}, network, id_of<NodeId>("h1"),
                                    {.name = "tool", .policy = policy}, {now_, rng_});
  }

  const Labels usable_ = {{"shoal.allow.in", "self"},
                          {"shoal.allow.out", "none"},
                          {"shoal.allow.published", "::/0"},
                          {"shoal.policy", "audit"},
                          {"shoal.floating", "192.0.2.9"},
                          {"shoal.traffic", "local"},
                          {"shoal.publish.8080.ip", "127.0.0.1"},
                          {"shoal.affinity", "client"}};
  ContainerSummary container_;
};

TEST_F(NetworkLabelsTest, ValidLabelsBecomeSettings) {
  EXPECT_EQ(check(with(usable_)), "");
  const ServiceLabels labels = parse_service_labels(with(usable_));
  EXPECT_EQ(labels.policy, (PolicyText{"self", "none", "::/0", true}));
  EXPECT_THAT(labels.floating, ElementsAre(*Ip::parse("192.0.2.9")));
  EXPECT_TRUE(labels.client_affinity);
  ServicePort port = web_.ports[0];
  port.address = *Ip::parse("127.0.0.1");
  port.prefer_local = true;
  EXPECT_THAT(with_port_labels(web_.ports, labels), ElementsAre(port));
  EXPECT_TRUE(parse_service_labels(with({{"shoal.policy", "enforce"}})).policy.empty());
}

TEST_F(NetworkLabelsTest, ListsMayHaveLineBreaksAndUpperCaseProtocols) {
  const ServiceSpec spec =
      with({{"shoal.floating", "192.0.2.8,\n192.0.2.9\n"}, {"shoal.allow.in", "Api:53/UDP"}});
  EXPECT_EQ(check(spec), "");
  EXPECT_EQ(parse_service_labels(spec).floating.size(), 2U);
  EXPECT_EQ(parse_service_labels(spec).policy.in, "Api:53/udp");
  EXPECT_THAT(find_container_label_problems({{"shoal.allow.in", "api:53/UDP"}}), IsEmpty());
}

TEST_F(NetworkLabelsTest, MisreadRulesAreRefusedUnlessTheyAreStored) {
  for (const char* value :
       {"api:80,443", "api:80,90-99", "Self", "NONE", "api:53/tcp,udp", "internet:443"}) {
    EXPECT_THAT(check("shoal.allow.in", value), HasSubstr("names a service, not")) << value;
  }
  EXPECT_THAT(check("shoal.allow.published", "0.0.0.0:8080"), HasSubstr("0.0.0.0/0"));
  EXPECT_EQ(check("shoal.allow.in", "api:80, api:443, 443*, 3scale"), "");
  const Service stored{.spec = with({{"shoal.allow.in", "api:80,443"}})};
  EXPECT_EQ(parse_service_labels(stored.spec).policy.in, "api:80,443");
  EXPECT_EQ(find_label_problems(stored.spec, {}).size(), 1U);
  EXPECT_EQ(check(stored.spec, &stored), "");
  EXPECT_NE(check(with({{"shoal.allow.in", "api:80,443,8443"}}), &stored), "");
}

TEST_F(NetworkLabelsTest, NearMissesOfProtectiveKeysAreRefused) {
  for (const char* key :
       {"shaol.allow.in", "io.shoal.allow.out", "SHOAL_ALLOW_IN", "shoal.deny.in", "Shoal.stable",
        "shoal.stabel", "shoal.data_nodes", "shoal.pubilsh.8080.ip", "shoal.published.8080.ip"}) {
    EXPECT_THAT(check(key, "true"), HasSubstr("unknown label")) << key;
  }
  for (const char* key :
       {"shop.policy", "shoal.stage", "shoal.publisher", "traefik.shoal.policy"}) {
    EXPECT_EQ(check(key, "true"), "") << key;
  }
}

TEST_F(NetworkLabelsTest, ANearMissOfAnEndpointOptionIsRefusedUnlessItIsStored) {
  Service stored{.spec = web_};
  stored.spec.task.networks = {add_network("back", "overlay")};
  stored.spec.task.networks[0].driver_options = {{"encrypted", ""}};
  EXPECT_THAT(check(stored.spec), HasSubstr("endpoint option \"encrypted\" has no effect"));
  EXPECT_EQ(check(stored.spec, &stored), "");
  const SlotHomes homes(store_, stored, [this](const auto&) { return container_; });
  EXPECT_THAT(service_warnings(store_, stored, homes, container_),
              ElementsAre(testing::Field(&HealthWarning::code, "setting-ignored")));
  ServiceSpec more = stored.spec;
  more.task.networks[0].driver_options["sysctls"] = "net.ipv6.conf.IFNAME.disable_ipv6=1";
  EXPECT_THAT(check(more, &stored), HasSubstr("endpoint option \"sysctls\""));
}

TEST_F(NetworkLabelsTest, MalformedValuesAndTyposAreRefused) {
  EXPECT_THAT(check("shoal.allow.in", "api:http"),
              HasSubstr("invalid label shoal.allow.in: rule \"api:http\": the port"));
  EXPECT_THAT(check("shoal.policy", "audti"), HasSubstr("use audit or enforce"));
  for (const char* key :
       {"shoal.allow.ingress", "shoal.alow.in", "Shoal.Allow.In", "shoal_allow_in", "shoal.polcy",
        "shoal.publish.8080", "shoal.publish.PORT.ip", "shoal.publish.08080.ip",
        "shoal.publish.73616.ip"}) {
    EXPECT_THAT(check(key, "127.0.0.1"), HasSubstr("unknown label")) << key;
  }
  EXPECT_EQ(check("shop.policy", "x"), "");
  for (const char* value : {"", "192.0.2.9/24", "224.0.0.1", "127.0.0.1", "0.0.0.0", "fe80::1",
                            "255.255.255.255", "::ffff:192.0.2.9", "192.0.2.9,"}) {
    EXPECT_THAT(check("shoal.floating", value), HasSubstr("not a unicast address")) << value;
  }
  EXPECT_THAT(check("shoal.publish.80.ip", "127.0.0.1"), HasSubstr("does not publish"));
  EXPECT_THAT(check("shoal.publish.8080.ip", "::1"), HasSubstr("use 127.0.0.1"));
  EXPECT_THAT(check("shoal.publish.8080.ip", "localhost"), HasSubstr("use one IP address"));
  web_.ports[0].address = *Ip::parse("192.0.2.1");
  EXPECT_THAT(check("shoal.publish.8080.ip", "127.0.0.1"), HasSubstr("conflicts"));
  web_.ports.clear();
  EXPECT_THAT(check("shoal.floating", "192.0.2.9"), HasSubstr("needs a port"));
  web_.endpoint_mode = EndpointMode::kDnsRoundRobin;
  EXPECT_THAT(check("shoal.affinity", "client"), HasSubstr("dnsrr"));
  EXPECT_THAT(check("shoal.traffic", "local"), HasSubstr("dnsrr"));
  container_.labels = {{"shoal.allow.in", "api"}};
  EXPECT_THAT(check(web_), HasSubstr("under deploy.labels"));
}

TEST_F(NetworkLabelsTest, AFloatingAddressIsNotOneOfTheClusters) {
  UpdateNode op{.id = id_of<NodeId>("h2")};
  op.addresses = NodeAddresses{.data_path = *Ip::parse("192.0.2.2")};
  apply(op);
  EXPECT_THAT(check("shoal.floating", "192.0.2.9, 192.0.2.2"), HasSubstr("belongs to node h2"));
  const Ip inside = store_.network(id_of<NetworkId>("shop"))->subnets[0].prefix.ip.plus(9);
  EXPECT_THAT(check("shoal.floating", inside.str()), HasSubstr("inside network \"shop\""));
}

TEST_F(NetworkLabelsTest, AFloatingIpNeedsAnActiveNodeOnItsSubnet) {
  web_.labels = {{"shoal.floating", "192.0.2.9"}};
  start();
  const auto warnings = [this] { return network_label_warnings(store_, service(), container_); };
  EXPECT_THAT(codes(), ElementsAre("floating-ip-no-node"));
  UpdateNode op{.id = id_of<NodeId>("h2")};
  op.description = store_.node(op.id)->description;
  op.description->host_routes = {*Prefix::parse("192.0.2.0/24")};
  apply(op);
  EXPECT_THAT(warnings(), IsEmpty());
  op.spec = store_.node(op.id)->spec;
  op.spec->availability = Availability::kDrain;
  apply(op);
  EXPECT_EQ(warnings().size(), 1U);
}

TEST_F(NetworkLabelsTest, NetworksThatCannotEnforceAreRefused) {
  web_.ports.clear();
  web_.task.networks.push_back(add_network("local", "bridge"));
  EXPECT_THAT(check("shoal.allow.in", "api"), HasSubstr("\"local\", which has the driver bridge"));
  EXPECT_EQ(check("shoal.allow.out", "none"), "");
  web_.task.networks.back() = add_network("lan", "macvlan");
  EXPECT_THAT(check("shoal.allow.out", "none"), HasSubstr("the driver macvlan"));
  web_.task.networks.back() = add_network("loose", "overlay", {{kSpoofCheckOption, "false"}});
  EXPECT_THAT(check("shoal.policy", "audit"), HasSubstr("shoal.spoof_check=false"));
  EXPECT_THAT(attach_with("loose", {.in = "api"}).error().message, HasSubstr("spoof_check"));
  EXPECT_THAT(attach_with("shop", {.in = "api:"}).error().message, HasSubstr("invalid label"));
  web_.task.networks.clear();
  EXPECT_THAT(check("shoal.allow.in", "api"), HasSubstr("on network \"bridge\""));
  container_.network_mode = "host";
  EXPECT_THAT(check("shoal.allow.out", "none"), HasSubstr("on the host network"));
  container_.network_mode = "none";
  EXPECT_EQ(check("shoal.allow.in", "api"), "");
}

TEST_F(NetworkLabelsTest, StoredLabelsWarnAndDoNotBlockOtherChanges) {
  web_.task.networks.push_back(add_network("loose", "overlay", {{kSpoofCheckOption, "false"}}));
  web_.labels = {{"shoal.allow.in", "a b"}, {"shoal.allow.out", "none"}};
  start();
  EXPECT_EQ(parse_service_labels(web_).policy, PolicyText{.out = "none"});
  EXPECT_THAT(codes(), ElementsAre("service-label-ignored", "policy-not-enforced"));
  web_.replicas = 2;
  EXPECT_EQ(check(web_, &service()), "");
  web_.labels["shoal.allow.out"] = "internet";
  EXPECT_THAT(check(web_, &service()), HasSubstr("cannot be enforced"));
}

TEST_F(NetworkLabelsTest, WarningsFollowTheLabelsAndTheOtherServices) {
  web_.labels = {{"shoal.allow.in", "api:80, self, container:backup"}};
  start();
  EXPECT_THAT(codes(), ElementsAre("policy-rule-unmatched", "policy-published-open"));
  EXPECT_THAT(orchestrator_.warnings()[0].cause, HasSubstr("no service matches \"api\" in"));
  ServiceSpec api = spec(0);
  api.name = "api";
  apply(CreateService{id_of<ServiceId>("api"), api});
  web_.labels["shoal.allow.published"] = "192.0.2.0/24:80";
  change();
  ASSERT_THAT(codes(), ElementsAre("policy-rule-unmatched"));
  EXPECT_THAT(orchestrator_.warnings()[0].remedy, HasSubstr("not the target port"));
  web_.labels["shoal.allow.published"] = "192.0.2.0/24:8000-8080";
  change();
  EXPECT_THAT(codes(), IsEmpty());
  apply(attach_with("shop", {.in = "ghost"})->operation);
  apply(RemoveService{id_of<ServiceId>("api")});
  orchestrator_.step_down();
  orchestrator_.become_leader();
  EXPECT_THAT(codes(), ElementsAre("policy-rule-unmatched", "policy-rule-unmatched"));
}

TEST_F(NetworkLabelsTest, OnlyTheAddressOfAHostModePortReplacesTasks) {
  const auto replaces = [this](const Labels& labels) {
    const uint64_t before = service().revision;
    ServiceSpec spec = service().spec;
    spec.labels = labels;
    apply(control::update_service_once(store_, {}, {"web", 0, spec}, {now_, rng_})->operation);
    EXPECT_EQ(service().spec.ports, web_.ports);
    return service().revision != before;
  };
  web_.ports.push_back({81, 8081, Protocol::kTcp, PublishMode::kHost});
  start();
  EXPECT_FALSE(replaces(usable_));
  EXPECT_TRUE(replaces({{"shoal.publish.8081.ip", "127.0.0.1"}}));
  EXPECT_FALSE(replaces({{"shoal.publish.8081.ip", "127.0.0.1"}, {"a", "b"}}));
  EXPECT_TRUE(replaces({}));
}

TEST_F(NetworkLabelsTest, ALongPolicyIsStored) {
  std::string rules = "internet:443";
  for (uint32_t i = 1; i < 10'000; ++i) rules += ", " + Ip::v4(0xc6120000 + i).str() + ":54321";
  const Command command{now_, 1,
                        CreateService{id_of<ServiceId>("web"), with({{"shoal.allow.out", rules}})}};
  apply(wire::decode_command(wire::encode_command(command))->operation);
  EXPECT_EQ(parse_service_labels(service().spec).policy.out, rules);
  EXPECT_FALSE(store_.check({now_, 1, UpdateService{service().id, 0, with({{"a", rules}})}}).ok());
}

TEST_F(NetworkLabelsTest, AContainerHasOnlyAPolicy) {
  EXPECT_EQ(parse_container_policy(usable_), (PolicyText{"self", "none", "::/0", true}));
  const auto problem = [](const std::string& key, const std::string& value) {
    return find_container_label_problems({{key, value}, {"shoal.other", ""}}).at(0);
  };
  EXPECT_THAT(problem("shoal.allow.in", "self").cause, HasSubstr("only to a service"));
  EXPECT_TRUE(problem("shoal.allow.out", "api").refused);
  EXPECT_TRUE(problem("shoal.allow.inn", "api").refused);
  EXPECT_FALSE(problem("shoal.floating", "192.0.2.9").refused);
  EXPECT_THAT(find_container_label_problems({{"shoal.allow.in", "api"}}), IsEmpty());
}

}  // namespace
}  // namespace shoal::manager
