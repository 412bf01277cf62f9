#include "cli/client/system/system_commands.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/fsuid.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "api/view/image_view.h"
#include "api/view/released_shapes.h"
#include "api/view/system_view.h"
#include "base/runtime/unique_fd.h"
#include "base/version/version.h"

namespace shoal::cli {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::StartsWith;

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

// Runs `shoal version` against a socket on which no daemon listens.
class VersionWithoutDaemon : public testing::Test {
 protected:
  void TearDown() override { unlink(socket_.c_str()); }

  // Leaves a socket file behind, as a daemon does when it is killed.
  void create_stale_socket() const {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    socket_.copy(address.sun_path, sizeof address.sun_path - 1);
    const UniqueFd fd(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    ASSERT_EQ(bind(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address), 0);
  }

  Error run_version(const std::vector<std::string>& arguments = {"version"}) {
    const auto invocation = std::get<Invocation>(parse(arguments));
    Client client(socket_, 1);
    out_.clear();
    const auto& command = std::get<SystemCommand>(invocation.command);
    return execute_system_command(client, invocation.output, command, out_).error();
  }

  const std::string socket_ = testing::TempDir() + "shoal-" + std::to_string(getpid()) + ".sock";
  std::string out_;
};

TEST_F(VersionWithoutDaemon, ShowsTheClientsCommit) {
  ASSERT_FALSE(commit().empty());
  EXPECT_EQ(run_version().code, ErrorClass::kUnavailable);
  EXPECT_THAT(out_, StartsWith("Client:\n Version:    " + version() + "\n Git commit: " + commit() +
                               "\n OS/Arch: "));
  EXPECT_EQ(run_version({"version", "--format", "json"}).code, ErrorClass::kUnavailable);
  EXPECT_THAT(out_, HasSubstr(R"("GitCommit":")" + commit() + "\""));
}

TEST_F(VersionWithoutDaemon, AnAbsentOrStaleSocketAdvisesStartingTheDaemon) {
  const auto advises_start = AllOf(HasSubstr(socket_), HasSubstr("`systemctl start shoald`"));
  EXPECT_THAT(run_version().message, AllOf(advises_start, HasSubstr("No such file")));
  create_stale_socket();
  const Error refused = run_version();
  EXPECT_EQ(refused.code, ErrorClass::kUnavailable);
  EXPECT_THAT(refused.message, AllOf(advises_start, HasSubstr("Connection refused")));
}

TEST_F(VersionWithoutDaemon, AForbiddenSocketAdvisesSudoOrTheGroup) {
  constexpr uid_t kNobody = 65534;
  create_stale_socket();
  ASSERT_EQ(chmod(socket_.c_str(), 0), 0);
  // Root ignores file modes. For any other user, these calls change nothing.
  const auto before = static_cast<uid_t>(setfsuid(kNobody));
  const Error denied = run_version();
  if (setfsuid(before) == 0) GTEST_SKIP() << "this user namespace maps no user except root";
  EXPECT_EQ(denied.code, ErrorClass::kPermissionDenied);
  EXPECT_THAT(denied.message, AllOf(HasSubstr("sudo"), HasSubstr("\"shoal\" group"),
                                    HasSubstr("equal to root access")));
}

}  // namespace
}  // namespace shoal::cli
