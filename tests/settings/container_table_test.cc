// Sends every row of the container table through both front doors, and reads it back through both.
#include "model/settings/container_table.h"

#include <gmock/gmock.h>
#include <unistd.h>

#include <cstdio>
#include <fstream>
#include <set>

#include "api/view/container_documents.h"
#include "api/view/released_container.h"
#include "base/types/strings.h"
#include "cli/client/containers/container_spec.h"
#include "cli/commands/test_flags.h"
#include "model/settings/container_json.h"
#include "model/spec/container_rules.h"
#include "tests/settings/both_doors.h"

namespace shoal::settings {
namespace {

// What the Docker API does with a sample.
enum class Outcome : uint8_t { kAccepted, kWarned, kRefused };

struct ContainerSample {
  std::string row;
  std::string json;       // The value that is sent, and that must read back.
  std::string flag_text;  // The flag's value. FILE stands for a file with the line "A=file".
  Outcome outcome = Outcome::kAccepted;
  std::string path;      // Where the value shows, if the row has no path of its own.
  std::string released;  // The value in `shoal inspect`, if it differs.
  std::string body;      // Other members of the request. If it is set, services skip the sample.
  std::string flags;     // Other flags.
};

constexpr char kRates[] = R"([{"Path":"/dev/sda","Rate":1024}])";

std::vector<ContainerSample> container_samples() {
  using enum Outcome;
  // clang-format off
  return {
      {.row = "--name", .flag_text = "web"},
      {"Image", R"("alpine:3")"},
      {.row = "--platform", .flag_text = "linux/arm64"},
      {"Entrypoint", R"(["env"])", "env"},
      {"Cmd", R"(["sleep","1"])"},
      {"--env-file", R"(["A=file"])", "FILE", kAccepted, "Env"},
      {"Env", R"(["A=b c"])", "A=b c"},
      {"WorkingDir", R"("/srv")", "/srv"},
      {"User", R"("33:44")", "33:44"},
      {"--label-file", R"({"A":"file"})", "FILE", kAccepted, "Labels"},
      {"Labels", R"({"tier":"a=b"})", "tier=a=b"},
      {"HostConfig.Annotations", R"({"note":"kept"})", "note=kept"},
      {"OpenStdin", "true", "true"},
      {"Tty", "true", "true"},
      {"StdinOnce", "true"},
      {"AttachStdin", "true"},
      {"AttachStdout", "true"},
      {"AttachStderr", "true"},
      {"HostConfig.ConsoleSize", "[24,80]"},
      {"HostConfig.Init", "true", "true"},
      {"HostConfig.Init", "false"},
      {"HostConfig.AutoRemove", "true", "true"},
      {"HostConfig.RestartPolicy", R"({"Name":"on-failure","MaximumRetryCount":3})",
       "on-failure:3"},
      {"StopSignal", R"("SIGINT")", "SIGINT"},
      {"StopTimeout", "0", "0"},
      {.row = "StopTimeout", .json = "-5", .released = "4294967295"},
      {"TaskTemplate.ContainerSpec.StopGracePeriod", "2000000000", "1500ms"},
      {"TaskTemplate.ContainerSpec.Hosts", R"(["192.0.2.9 db"])"},
      {"TaskTemplate.ContainerSpec.Privileges", R"({"NoNewPrivileges":true})"},
      {"TaskTemplate.ContainerSpec.SecurityOpt", R"(["apparmor=web"])", "apparmor=web"},
      {"TaskTemplate.ContainerSpec.PidMode", R"("host")", "host"},
      {"TaskTemplate.ContainerSpec.IpcMode", R"("host")", "host"},
      {"HostConfig.LogConfig.Type", R"("none")", "none"},
      {"HostConfig.LogConfig.Config", R"({"max-size":"1m"})", "max-size=1m"},
      {"HostConfig.Binds", R"(["/a:/b:z,rw"])", "/a:/b:z,rw"},
      {"HostConfig.Binds", R"(["/anonymous"])"},
      {"HostConfig.Mounts", R"([{"Type":"volume","Source":"data","Target":"/d","ReadOnly":true}])",
       "src=data,dst=/d,ro"},
      {"HostConfig.Tmpfs", R"({"/t":"exec,size=3M"})", "/t:exec,size=3M"},
      {"HostConfig.Mounts",
       R"([{"Type":"volume","Source":"data","Target":"/d","ReadOnly":true,)"
       R"("VolumeOptions":{"Subpath":"a/b"}}])",
       "src=data,dst=/d,ro,volume-subpath=a/b"},
      {"Volumes", R"({"/data":{}})"},
      {"HostConfig.VolumesFrom", R"(["db:ro"])", "db:ro"},
      {"HostConfig.ReadonlyRootfs", "true", "true"},
      {"Hostname", R"("shop")", "shop"},
      {"Domainname", R"("shop.test")", "shop.test"},
      {"HostConfig.Dns", R"(["192.0.2.53"])", "192.0.2.53"},
      {"HostConfig.DnsSearch", R"(["shop.test"])", "shop.test"},
      {"HostConfig.DnsOptions", R"(["rotate"])", "rotate"},
      {"HostConfig.ExtraHosts", R"(["db:192.0.2.9"])", "db:192.0.2.9"},
      {"HostConfig.NetworkMode", R"("front")", "front"},
      {"HostConfig.NetworkMode", R"("host")", "host"},
      {.row = "HostConfig.NetworkMode", .json = R"("bridge")", .released = R"("none")",
       .body = R"({"NetworkDisabled":true})"},
      {"NetworkDisabled", "true"},
      {"HostConfig.PortBindings", R"({"80/tcp":[{"HostIp":"127.0.0.1","HostPort":"8080"}]})",
       "127.0.0.1:8080:80"},
      {"HostConfig.PortBindings", R"({"80":[{"HostIp":"","HostPort":"0"}],"81/tcp":[]})"},
      {.row = "HostConfig.PortBindings", .json = R"({"80/tcp":[{"HostIp":"","HostPort":"8096"}]})",
       .outcome = kWarned, .body = R"({"HostConfig":{"NetworkMode":"host"}})"},
      {.row = "HostConfig.PortBindings", .json = R"({"80/tcp":[{"HostIp":"","HostPort":""}]})",
       .body = R"({"HostConfig":{"PublishAllPorts":true}})"},
      {"HostConfig.PublishAllPorts", "true", "true"},
      {.row = "HostConfig.PublishAllPorts", .json = "true", .outcome = kWarned,
       .body = R"({"HostConfig":{"NetworkMode":"none"}})"},
      {"ExposedPorts", R"({"53/udp":{}})", "53/udp"},
      {"ExposedPorts", R"({"8000-8010/tcp":{}})"},
      {.row = "HostConfig.Links", .json = R"(["/db:/web/store"])", .flags = "--link db:store"},
      {.row = "MacAddress", .json = R"("02:00:00:00:00:09")",
       .flags = "--mac-address 02:00:00:00:00:09"},
      {"HostConfig.Memory", "67108864", "64m"},
      {.row = "HostConfig.MemorySwap", .json = "100663296", .flag_text = "96m",
       .body = R"({"HostConfig":{"Memory":67108864}})", .flags = "-m 64m"},
      {"HostConfig.MemorySwap", "-1", "-1"},
      {"HostConfig.MemoryReservation", "33554432", "32m"},
      {"HostConfig.NanoCpus", "1500000000", "1.5"},
      {"HostConfig.CpuShares", "512", "512"},
      {"HostConfig.CpuPeriod", "50000", "50000"},
      {"HostConfig.CpuQuota", "-1", "-1"},
      {"HostConfig.CpusetCpus", R"("0-1")", "0-1"},
      {"HostConfig.CpusetMems", R"("0")", "0"},
      {"HostConfig.PidsLimit", "50", "50"},
      {"HostConfig.ShmSize", "2097152", "2m"},
      {"HostConfig.OomScoreAdj", "-300", "-300"},
      {"HostConfig.Ulimits", R"([{"Name":"nofile","Soft":64,"Hard":128}])", "nofile=64:128"},
      {"HostConfig.CgroupParent", R"("/shop")", "/shop"},
      {"HostConfig.Sysctls", R"({"net.core.somaxconn":"77"})", "net.core.somaxconn=77"},
      {"HostConfig.CapDrop", R"(["net_raw"])", "net_raw"},
      {"HostConfig.CapAdd", R"(["CAP_NET_ADMIN"])", "CAP_NET_ADMIN"},
      {"HostConfig.Privileged", "true", "true"},
      {"HostConfig.Devices",
       R"([{"PathOnHost":"/dev/zero","PathInContainer":"/dev/nil","CgroupPermissions":"r"}])",
       "/dev/zero:/dev/nil:r"},
      {"HostConfig.DeviceCgroupRules", R"(["c 7:* rwm"])", "c 7:* rwm"},
      {"HostConfig.GroupAdd", R"(["44"])", "44"},
      {"HostConfig.SecurityOpt", R"(["no-new-privileges"])", "no-new-privileges"},
      {"HostConfig.MaskedPaths", "[]"},
      {"HostConfig.ReadonlyPaths", R"(["/proc/sys"])"},
      {"HostConfig.PidMode", R"("host")", "host"},
      {"HostConfig.IpcMode", R"("shareable")", "shareable"},
      {"HostConfig.UTSMode", R"("host")", "host"},
      {"HostConfig.CgroupnsMode", R"("private")", "private"},
      {"Healthcheck.Test", R"(["CMD-SHELL","exit 0"])", "exit 0"},
      {"Healthcheck.Interval", "2000000000", "2s"},
      {"Healthcheck.Timeout", "3000000000", "3s"},
      {"Healthcheck.StartPeriod", "4000000000", "4s"},
      {"Healthcheck.Retries", "7", "7"},
      {"Healthcheck.StartInterval", "1000000", "1ms"},
      {"--no-healthcheck", R"(["NONE"])", "true", kAccepted, "Healthcheck.Test"},
      {"HostConfig.ContainerIDFile", R"("/run/web.id")", "/run/web.id"},
      {"HostConfig.Isolation", R"("default")", "default"},
      {"HostConfig.Runtime", R"("nvidia")", "nvidia"},
      {"HostConfig.UsernsMode", R"("host")", "host"},
      {"HostConfig.VolumeDriver", R"("local")", "local"},
      {"HostConfig.VolumeDriver", R"("rexray")", "rexray"},
      {"HostConfig.DeviceRequests", R"([{"Count":-1}])", "", kRefused},
      {"HostConfig.StorageOpt", R"({"size":"1G"})", "", kRefused},
      {"OnBuild", R"(["RUN true"])"},
      {"ArgsEscaped", "true"},
      {"Shell", R"(["bash","-c"])", "", kWarned},
      {"HostConfig.Cgroup", R"("container:db")", "", kWarned},
      {"HostConfig.OomKillDisable", "true", "", kWarned},
      {"HostConfig.MemorySwappiness", "0", "", kWarned},
      {"HostConfig.KernelMemory", "8388608", "", kWarned},
      {"HostConfig.KernelMemoryTCP", "8388608", "", kWarned},
      {"HostConfig.CpuRealtimePeriod", "1000", "", kWarned},
      {"HostConfig.CpuRealtimeRuntime", "-1", "", kWarned},
      {"HostConfig.CpuCount", "2", "", kWarned},
      {"HostConfig.CpuPercent", "50", "", kWarned},
      {"HostConfig.IOMaximumIOps", "100", "", kWarned},
      {"HostConfig.IOMaximumBandwidth", "100", "", kWarned},
      {"HostConfig.BlkioWeight", "300", "", kWarned},
      {"HostConfig.BlkioWeight", "65536", "", kRefused},
      {"HostConfig.BlkioWeightDevice", R"([{"Path":"/dev/sda","Weight":300}])", "", kWarned},
      {"HostConfig.BlkioDeviceReadBps", kRates, "", kWarned},
      {"HostConfig.BlkioDeviceWriteBps", kRates, "", kWarned},
      {"HostConfig.BlkioDeviceReadIOps", kRates, "", kWarned},
      {"HostConfig.BlkioDeviceWriteIOps", kRates, "", kWarned},
      {"HostConfig.LogConfig.Type", R"("json-file")", "json-file"},
      {"HostConfig.LogConfig.Type", R"("syslog")", "syslog"},
      {"HostConfig.LogConfig.Config", R"({"labels":"a,b"})", "labels=a,b"},
      // A service does not keep this text in its container.
      {.row = "HostConfig.LogConfig.Config", .json = R"({"max-size":"1024K"})",
       .flag_text = "max-size=1024K", .body = "{}"},
      {.row = "HostConfig.LogConfig.Config", .json = R"({"compress":"true"})",
       .flag_text = "compress=true", .body = "{}"},
      {.row = "HostConfig.LogConfig.Type", .json = R"("awslogs")", .flag_text = "awslogs",
       .body = "{}"},
      {.row = "HostConfig.LogConfig.Config", .json = R"({"syslog-address":"udp://log"})",
       .flag_text = "syslog-address=udp://log",
       .body = R"({"HostConfig":{"LogConfig":{"Type":"syslog"}}})", .flags = "--log-driver syslog"},
      {.row = "HostConfig.Mounts",
       .json = R"([{"Type":"bind","Source":"/a","Target":"/b","Consistency":"cached",)"
               R"("BindOptions":{}},{"Type":"tmpfs","Target":"/t",)"
               R"("TmpfsOptions":{"Options":[["exec"],["uid","33"]]}}])",
       .body = "{}"},
  };
  // clang-format on
}

// Returns the record that the daemon stores for a spec, if the image provides nothing.
containers::InspectResponse stored(const containers::ContainerSpec& sent) {
  containers::InspectResponse out;
  containers::ContainerSpec& spec = *out.mutable_container()->mutable_spec();
  EXPECT_TRUE(spec.ParseFromString(sent.SerializeAsString()));
  if (spec.name().empty()) spec.set_name("web");
  if (const Status valid = check_container_spec(spec); !valid)
    ADD_FAILURE() << valid.error().message;
  *spec.mutable_configured_health() = spec.health();
  auto& command = *out.mutable_container()->mutable_status()->mutable_command();
  command = spec.entrypoint();
  command.MergeFrom(spec.command());
  return out;
}

class ContainerTable : public testing::Test {
 protected:
  ContainerTable() { std::ofstream(file_) << "A=file\n"; }
  ~ContainerTable() override { std::remove(file_.c_str()); }

  static std::string path_of(const Setting& row, const ContainerSample& sample) {
    return row.json != nullptr ? row.json : sample.path;
  }

  std::vector<std::string> words_of(const Setting& row, const ContainerSample& sample,
                                    FlagScope scope) const {
    std::vector<std::string> words;
    for (const std::string_view word : split_words(sample.flags, " ")) words.emplace_back(word);
    if (sample.flag_text.empty()) return words;
    words.push_back(row.long_flag(scope) + "=" +
                    (sample.flag_text == "FILE" ? file_ : sample.flag_text));
    return words;
  }

  static void expect_read_back(const std::string& path, const ContainerSample& sample,
                               const containers::ContainerSpec& spec) {
    const containers::InspectResponse record = stored(spec);
    const std::string place = path.starts_with("HostConfig.") ? path : "Config." + path;
    EXPECT_EQ(json_at(cli::container_details(record), place), sample.json);
    EXPECT_EQ(json_at(cli::container_document(record), place),
              sample.released.empty() ? sample.json : sample.released);
  }

  static void send_json(const std::string& path, const ContainerSample& sample) {
    SCOPED_TRACE("through the Docker API: " + sample.json);
    Value body = json_value(sample.body);
    put_at(body, "Image", "busybox");
    put_at(body, path, json_value(sample.json));
    Warnings warnings;
    const auto spec = read_container(input_of_value(body), warnings);
    ASSERT_EQ(spec.ok(), sample.outcome != Outcome::kRefused);
    if (!spec) return;
    EXPECT_EQ(!warnings.empty(), sample.outcome == Outcome::kWarned);
    expect_read_back(path, sample, *spec);
  }

  void send_flags(const Setting& row, const ContainerSample& sample) const {
    SCOPED_TRACE("through the command line: " + sample.flag_text);
    Warnings warnings;
    const auto spec =
        cli::container_spec(cli::run_flags(words_of(row, sample, FlagScope::kRun)), warnings);
    ASSERT_TRUE(spec.ok()) << spec.error().message;
    EXPECT_EQ(!warnings.empty(), sample.outcome == Outcome::kWarned);
    if (!sample.json.empty()) return expect_read_back(path_of(row, sample), sample, *spec);
    // Docker's clients send this setting in the query.
    EXPECT_EQ(container_table().field_of(row).get(*spec).text(), sample.flag_text);
  }

  const std::string file_ = testing::TempDir() + "shoal-pairs-" + std::to_string(getpid());
};

TEST_F(ContainerTable, EveryRowReadsBackThroughBothDoors) {
  std::set<const Setting*> flags_sent;
  for_each_sample(container_rows(), container_samples(),
                  [&](const Setting& row, const ContainerSample& sample) {
                    if (!path_of(row, sample).empty()) send_json(path_of(row, sample), sample);
                    const bool has_flag = row.flag != nullptr && !sample.flag_text.empty();
                    if (has_flag || !sample.flags.empty()) send_flags(row, sample);
                    if (has_flag) flags_sent.insert(&row);
                  });
  for (const Setting& row : container_rows()) {
    EXPECT_EQ(flags_sent.contains(&row), row.flag != nullptr) << row_name(row);
  }
}

// The tests of the service table cover the rest of the way, from a request to `service inspect`.
TEST_F(ContainerTable, TheRowsOfAServiceHaveTheSameValues) {
  const Table& table = container_table();
  for_each_sample(table.rows(), container_samples(), [&](const Setting& row, const auto& sample) {
    if (row.service_json == nullptr || !sample.body.empty()) return;
    std::vector<containers::ContainerSpec> specs(1);
    Warnings warnings;
    Value body;
    put_at(body, row.service_json, json_value(sample.json));
    EXPECT_TRUE(table.read(Form::kService, input_of_value(body), specs.back(), warnings).ok());
    if (row.service_flag != nullptr && !sample.flag_text.empty()) {
      const auto typed = cli::create_flags(words_of(row, sample, FlagScope::kServiceCreate));
      EXPECT_TRUE(table.apply_flags(typed.typed, specs.emplace_back(), warnings).ok());
    }
    for (const containers::ContainerSpec& spec : specs) {
      Value written;
      table.write(Form::kService, spec, written);
      EXPECT_EQ(json_at(written, row.service_json), sample.json);
    }
  });
}

TEST_F(ContainerTable, AnUpdateReadsOnlyItsOwnRows) {
  const Table& table = container_table();
  for_each_sample(table.rows(), container_samples(), [&](const Setting& row, const auto& sample) {
    if (!sample.row.starts_with("HostConfig.") || is_zero(json_value(sample.json))) return;
    Value body;
    put_at(body, sample.row.substr(sample.row.find('.') + 1), json_value(sample.json));
    const JsonInput in = input_of_value(body);
    containers::ContainerSpec changes;
    Warnings warnings;
    EXPECT_TRUE(table.read(Form::kUpdate, in, changes, warnings).ok());
    EXPECT_EQ(in.unread().empty(), row.updatable);
    // The daemon changes only these two messages.
    EXPECT_EQ(changes.has_resources() || changes.has_restart(), row.updatable);
    if (!row.updatable) return;
    containers::Container updated;
    *updated.mutable_spec() = changes;
    EXPECT_EQ(json_at(write_container(updated), sample.row), sample.json);
  });
}

// Each entry of sent_json makes the record, and every listing of it, larger.
TEST_F(ContainerTable, AUsualRequestKeepsNoCopyOfItsJson) {
  Warnings warnings;
  const auto spec = read_container(JsonInput::parse(R"({
      "Image": "busybox", "ExposedPorts": {"80/tcp": {}}, "OnBuild": null,
      "HostConfig": {"Binds": ["data:/d"], "NetworkMode": "default", "MemorySwappiness": -1,
                     "PortBindings": {"80/tcp": [{"HostPort": "8080"}]}, "OomKillDisable": false,
                     "Mounts": [{"Type": "tmpfs", "Target": "/t"}], "BlkioWeightDevice": [],
                     "LogConfig": {"Type": "", "Config": {}}}})")
                                       .value(),
                                   warnings);
  EXPECT_THAT(spec->sent_json(), testing::IsEmpty());
}

}  // namespace
}  // namespace shoal::settings
