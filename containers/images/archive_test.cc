// Tests archive_files and archive_images.
// tests/cluster/runtime/load_images_test.py covers compression.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <iomanip>
#include <numeric>
#include <sstream>

#include "containers/images/archive_images.h"

namespace shoal::worker {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

struct Member {
  enum Kind : char { kFile = '0', kHardLink = '1', kSymlink = '2' };
  std::string name;
  std::string content;  // or a link's target
  Kind kind = kFile;
};

constexpr size_t kTarBlock = 512;

// The offsets are those of tar(5). libarchive's writer would need libxml2 and Nettle to link.
std::string tar_member(const Member& member) {
  std::string data = member.kind == Member::kFile ? member.content : "";
  std::string header(kTarBlock, '\0');
  const auto put = [&](size_t at, const std::string& text) {
    header.replace(at, text.size(), text);
  };
  const auto octal = [](int width, auto number) {
    return (std::ostringstream() << std::oct << std::setfill('0') << std::setw(width) << number)
        .str();
  };
  put(0, member.name);
  put(124, octal(11, data.size()));
  put(148, std::string(8, ' '));
  header[156] = member.kind;
  if (member.kind != Member::kFile) put(157, member.content);
  put(257, "ustar");
  put(263, "00");
  put(148, octal(7, std::accumulate(header.begin(), header.end(), 0)));
  data.resize((data.size() + kTarBlock - 1) / kTarBlock * kTarBlock);
  return header + data;
}

class ArchiveTest : public testing::Test {
 protected:
  void SetUp() override { ASSERT_NE(mkdtemp(directory_.data()), nullptr); }
  void TearDown() override { std::filesystem::remove_all(directory_); }

  Result<ArchiveFiles> extract(const std::vector<Member>& members) const {
    const std::string path = directory_ + "/input.tar";
    std::ofstream tar(path);
    for (const Member& member : members) tar << tar_member(member);
    tar << std::string(2 * kTarBlock, '\0') << std::flush;
    return ArchiveFiles::extract(path, directory_, {});
  }

  Result<ArchivedImages> images(const std::vector<Member>& members) const {
    return find_archived_images(SHOAL_TRY(extract(members)), {});
  }

  std::string directory_ = testing::TempDir() + "archive-XXXXXX";
};

Member blob_member(const std::string& content) { return {blob_path(digest_of(content)), content}; }

std::string config_for(const std::string& architecture) {
  return R"({"os":"linux","architecture":")" + architecture + R"(","rootfs":{"diff_ids":[")" +
         digest_of("layer") + R"("]}})";
}

std::string manifest_for(const std::string& config) {
  return render_image_manifest({{kConfigType, digest_of(config), std::ssize(config)},
                                {{kLayerType, digest_of("layer"), 5}}});
}

std::string index_entry(const std::string& document, const std::string& more) {
  return R"({"digest":")" + digest_of(document) + "\"," + more + "}";
}

TEST_F(ArchiveTest, FindsAMemberByAnySpellingAndThroughLinks) {
  const auto files = extract({{"link/soft", "../a/file", Member::kSymlink},
                              {"./a//file", "old"},
                              {"/a/./file", "new"},
                              {"a/file", "./a/file", Member::kHardLink},
                              {"link/hard", "./a/file", Member::kHardLink},
                              {"link/absolute", "/a/file", Member::kSymlink},
                              {"directory", "link/", Member::kSymlink}});
  ASSERT_TRUE(files) << files.error().message;
  for (const char* name : {"a/file", "./a/file", "/a/file", "a/../a//file", "link/soft",
                           "link/hard", "link/absolute", "directory/soft"}) {
    const auto content = files->read(name);
    EXPECT_EQ(content ? *content : content.error().message, "new") << name;
  }
}

TEST_F(ArchiveTest, NeverLeavesTheArchive) {
  EXPECT_THAT(extract({{"a/../../file", "x"}}).error().message, HasSubstr("outside the archive"));
  const auto files = extract({{"up", "../input.tar", Member::kSymlink},
                              {"host", directory_ + "/input.tar", Member::kSymlink},
                              {"loop", "loop", Member::kSymlink}});
  EXPECT_THAT(files->find("up").error().message, HasSubstr("outside the archive"));
  EXPECT_THAT(files->find("../input.tar").error().message, HasSubstr("outside the archive"));
  EXPECT_EQ(files->find("host").error().code, ErrorClass::kNotFound);
  EXPECT_THAT(files->find("loop").error().message, HasSubstr("loop of links"));
  EXPECT_EQ(files->find("\x1b[2J").error().message, R"(the archive lacks "\x1b[2J")");
}

TEST_F(ArchiveTest, AnOciLayoutKeepsItsNameAndTheDigestOfItsList) {
  const std::string config = config_for("s390x");
  const std::string manifest = manifest_for(config);
  const std::string list = R"({"manifests":[)" +
                           index_entry("absent", R"("platform":{"architecture":"amd64"})") + "," +
                           index_entry(manifest, R"("platform":{"architecture":"s390x"})") + "]}";
  const std::string name = R"("annotations":{"io.containerd.image.name":"docker.io/team/app:1"})";
  std::vector<Member> members = {
      blob_member(config),
      blob_member(manifest),
      blob_member(list),
      blob_member("layer"),
      {"index.json", R"({"manifests":[)" + index_entry(list, name) + "]}"}};
  const auto oci = images(members);
  ASSERT_TRUE(oci) << oci.error().message;
  EXPECT_THAT(oci->images.at(0).names, ElementsAre("docker.io/team/app:1"));
  EXPECT_EQ(oci->images.at(0).documents.digest, digest_of(list));

  members.push_back({"manifest.json", R"([{"RepoTags":["app:2"],"Config":")" + members[0].name +
                                          R"(","Layers":[")" + members[3].name + R"("]}])"});
  const auto both = images(members);
  ASSERT_TRUE(both) << both.error().message;
  EXPECT_THAT(both->images.at(0).names, ElementsAre("docker.io/library/app:2"));
  EXPECT_EQ(both->images.at(0).documents.digest, digest_of(list));

  members[3].content = "other";
  EXPECT_EQ(images(members).error().code, ErrorClass::kDataLoss);
}

TEST_F(ArchiveTest, SaysWhatIsWrongWithADockerArchive) {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"{", "not a list of images"},
      {"[1]", "not a list of images"},
      {R"([{"Config":"c","Layers":[1]}])", "not a list of images"},
      {"[]", "lists no images"},
      {R"([{"Config":"c","Layers":["gone"]}])", R"(lacks "gone")"},
      {R"([{"Config":"c","Layers":[]}])", "different layers"},
      {R"([{"Config":"windows","Layers":[]}])", "another platform"},
      {R"([{"Config":"c","Layers":["l"],"RepoTags":["a\u001b:1"]}])", R"("a\x1b:1")"}};
  for (const auto& [index, message] : cases) {
    const auto found = images({{"c", config_for("amd64")},
                               {"windows", R"({"os":"windows","rootfs":{}})"},
                               {"l", "layer"},
                               {"manifest.json", index}});
    ASSERT_FALSE(found) << index;
    EXPECT_EQ(found.error().code, ErrorClass::kInvalidArgument) << index;
    EXPECT_THAT(found.error().message, HasSubstr(message));
  }
}

}  // namespace
}  // namespace shoal::worker
