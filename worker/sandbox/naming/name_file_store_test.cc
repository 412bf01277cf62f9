#include "worker/sandbox/naming/name_file_store.h"

#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <future>

#include "base/runtime/files.h"

namespace shoal::worker {
namespace {

namespace fs = std::filesystem;

// Any file can play a namespace: what counts is where it is and which.
class NameFileStoreTest : public ::testing::Test {
 protected:
  NameFileStoreTest() {
    char pattern[] = "/tmp/shoalt-names-XXXXXX";
    root_ = mkdtemp(pattern);
    std::ofstream(root_ + "/resolv.conf") << "search host.example\n";
    start();
  }
  ~NameFileStoreTest() override {
    store_.reset();
    fs::remove_all(root_);
  }

  void start() {
    store_.emplace(NameFileStore::Places{root_ + "/run", root_ + "/resolv.conf", root_ + "/etc"});
  }
  // As one that `ip netns` has named; its name need not be there for that.
  NamespaceRef space(const std::string& path) const {
    struct stat found {};
    EXPECT_EQ(stat((root_ + "/resolv.conf").c_str(), &found), 0);
    return {.path = path, .device = found.st_dev, .inode = found.st_ino};
  }
  void settle() {
    std::promise<void> done;
    store_->after([&] { done.set_value(); });
    done.get_future().wait();
  }
  std::string text(const std::string& file) const {
    const auto read = read_file(root_ + file);
    return read ? *read : "none";
  }
  std::string directory(const NamespaceRef& space) const {
    return "/run/names/" + std::to_string(space.device) + "-" + std::to_string(space.inode);
  }
  bool exists(const std::string& file) const {
    return fs::exists(fs::symlink_status(root_ + file));
  }

  std::string root_;
  std::optional<NameFileStore> store_;
};

TEST_F(NameFileStoreTest, WhatAWorkloadWritesStaysUntilItStartsAgain) {
  const NamespaceRef web = space("/first");
  const std::string hosts = directory(web) + "/hosts";
  const std::string resolv_conf = directory(web) + "/resolv.conf";
  store_->write(web, {.hosts = {{*Ip::parse("10.0.0.7"), "web"}}});
  settle();
  std::ofstream(root_ + hosts, std::ios::app) << "10.1.1.1 mine";
  std::ofstream(root_ + resolv_conf) << "nameserver 10.1.1.1\n";
  SpaceNames moved{.hosts = {{*Ip::parse("10.0.0.8"), "web"}}};
  moved.search = {"shop"};
  store_->write(web, moved);
  settle();
  EXPECT_TRUE(text(hosts).ends_with("allrouters\n10.0.0.8\tweb\n10.1.1.1 mine\n")) << text(hosts);
  EXPECT_EQ(text(resolv_conf), "nameserver 10.1.1.1\n");
  store_->write(space("/second"), moved);
  settle();
  EXPECT_TRUE(text(hosts).ends_with("web\n"));
  EXPECT_NE(text(resolv_conf).find("127.0.0.11"), std::string::npos);
}

TEST_F(NameFileStoreTest, ANamedNamespaceHasItsFilesInEtcUntilItLeaves) {
  const NamespaceRef web = space("/run/netns/web");
  store_->write(web, {});
  settle();
  EXPECT_NE(text("/etc/web/resolv.conf").find("nameserver 127.0.0.11\nsearch host.example"),
            std::string::npos);
  EXPECT_FALSE(exists("/etc/web/hosts")) << "the host's own stays in sight";
  EXPECT_NE(text(directory(web) + "/hosts").find("localhost"), std::string::npos);
  store_->write(web, {.hostname = "web1", .hosts = {{*Ip::parse("10.0.0.7"), "web1"}}});
  settle();
  EXPECT_EQ(text("/etc/web/hostname"), "web1\n");
  EXPECT_NE(text("/etc/web/hosts").find("10.0.0.7\tweb1\n"), std::string::npos);
  store_->write(web, {});
  settle();
  EXPECT_FALSE(exists("/etc/web/hostname"));
  store_->remove(web);
  settle();
  EXPECT_FALSE(exists("/etc/web"));
  EXPECT_FALSE(exists(directory(web)));
}

TEST_F(NameFileStoreTest, WhatIsNotOursStays) {
  fs::create_directories(root_ + "/etc/web");
  std::ofstream(root_ + "/etc/web/resolv.conf") << "mine\n";
  fs::create_symlink("/somewhere/hosts", root_ + "/etc/web/hosts");
  const NamespaceRef web = space("/run/netns/web");
  store_->write(web, {.hostname = "web1", .hosts = {{*Ip::parse("10.0.0.7"), "web1"}}});
  settle();
  EXPECT_EQ(text("/etc/web/resolv.conf"), "mine\n");
  EXPECT_EQ(fs::read_symlink(root_ + "/etc/web/hosts"), "/somewhere/hosts");
  EXPECT_EQ(text("/etc/web/hostname"), "web1\n");
  store_->remove(web);
  settle();
  EXPECT_EQ(text("/etc/web/resolv.conf"), "mine\n");
  EXPECT_TRUE(exists("/etc/web/hosts"));
  EXPECT_FALSE(exists("/etc/web/hostname"));
}

TEST_F(NameFileStoreTest, AFileIsWrittenInPlace) {
  const NamespaceRef web = space("");
  store_->write(web, {});
  settle();
  EXPECT_FALSE(exists("/etc")) << "a namespace without a name";
  const std::string file = root_ + directory(web) + "/resolv.conf";
  struct stat before {};
  struct stat after {};
  ASSERT_EQ(stat(file.c_str(), &before), 0);
  store_->write(web, {.search = {"new.example"}});
  settle();
  ASSERT_EQ(stat(file.c_str(), &after), 0);
  EXPECT_EQ(before.st_ino, after.st_ino) << "a bind mount of it follows";
  EXPECT_NE(text(directory(web) + "/resolv.conf").find("new.example"), std::string::npos);
}

TEST_F(NameFileStoreTest, AStartRemovesWhatIsLeftOfNamespacesThatAreGone) {
  const NamespaceRef here = space(root_ + "/resolv.conf");
  NamespaceRef gone = space("/run/netns/shoalt-gone");
  ++gone.inode;
  store_->write(here, {});
  store_->write(gone, {});
  settle();
  store_->keep();
  store_->remove(here);
  settle();
  EXPECT_TRUE(exists(directory(here))) << "the daemon ended, the workload did not";
  start();
  settle();
  EXPECT_TRUE(exists(directory(here)));
  EXPECT_FALSE(exists(directory(gone)));
  EXPECT_FALSE(exists("/etc/shoalt-gone"));
}

}  // namespace
}  // namespace shoal::worker
