#include "cli/client/system_commands.h"

#include <gtest/gtest.h>

#include "api/view/system_view.h"

namespace shoal::cli {
namespace {

Result<std::string> ports_of_web(const std::string& only) {
  containers::Container container;
  container.mutable_spec()->set_name("web");
  common::Endpoint& endpoint = *container.mutable_status()->add_endpoints();
  for (const char* port :
       {"127.0.0.1:7000-7001:900-901/udp", "[::]:8080:80/tcp", "0.0.0.0:8080:80/tcp"}) {
    endpoint.add_ports(port);
  }
  return published_ports_text(container, only);
}

TEST(PortCommand, ListsEachPortOfARangeInOrder) {
  EXPECT_EQ(ports_of_web("").value(),
            "80/tcp -> 0.0.0.0:8080\n80/tcp -> [::]:8080\n"
            "900/udp -> 127.0.0.1:7000\n901/udp -> 127.0.0.1:7001\n");
}

TEST(PortCommand, SelectsByPortAndProtocol) {
  EXPECT_EQ(ports_of_web("80").value(), "0.0.0.0:8080\n[::]:8080\n");
  EXPECT_EQ(ports_of_web("901/UDP").value(), "127.0.0.1:7001\n");
  EXPECT_EQ(ports_of_web("901").error(), not_found("no public port '901' published for web"));
  for (const char* bad : {"http", "8080:80", "80-81", "80/icmp", "65536"}) {
    EXPECT_EQ(ports_of_web(bad).error().code, ErrorClass::kInvalidArgument) << bad;
  }
}

TEST(SystemView, AnImageHasItsNamesAndItsVariant) {
  resources::ImageDescription image;
  image.mutable_image()->set_platform("linux/arm/v7");
  for (const char* name : {"host:5000/web:1", "host:5000/web:2", "db@sha256:ab"}) {
    containers::Image& each = *image.add_names();
    each.set_name(name);
    each.set_digest("sha256:ab");
  }
  const Value document = image_document(image);
  EXPECT_EQ(document.find("RepoTags")->json(), R"(["host:5000/web:1","host:5000/web:2"])");
  EXPECT_EQ(document.find("RepoDigests")->json(), R"(["host:5000/web@sha256:ab","db@sha256:ab"])");
  EXPECT_EQ(document.find("Variant")->text(), "v7");
}

TEST(SystemView, TheNodeAddressHasNoPort) {
  resources::SystemDescription system;
  system.mutable_status()->mutable_node()->mutable_addresses()->set_gossip("[fd00::1]:7946");
  EXPECT_EQ(info_document(system).find("Swarm")->find("NodeAddr")->text(), "fd00::1");
}

}  // namespace
}  // namespace shoal::cli
