#include "diagnose/verdict/host/clock_diagnosis.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "model/security/x509.h"

namespace shoal::diagnose {
namespace {

using std::chrono::hours;
using std::chrono::minutes;
using ::testing::HasSubstr;

class ClockDiagnosisTest : public ::testing::Test {
 protected:
  // Returns a certificate that is valid for a day.
  std::string issued(WallTime when) const {
    const manager::NodeCertificateClaims claims{NodeId(std::string(kIdLength, 'n')),
                                                ClusterId(std::string(kIdLength, 'c'))};
    return manager::sign_node_certificate(root_, manager::make_signing_request()->csr, claims,
                                          hours(24), when)
        .value();
  }
  ManagerProbe probe(WallTime issue, std::optional<WallTime> now) const {
    return {*HostPort::parse("10.0.0.1:2377"), issued(issue), root_.certificate, now};
  }
  static std::string text(const std::optional<HealthWarning>& warning) {
    return warning ? warning->code.name() + ": " + warning->cause : "";
  }

  const WallTime now_{1'798'761'600LL * 1'000'000'000};  // 2027-01-01
  const manager::KeyPair root_ = manager::make_root_ca(now_).value();
};

TEST_F(ClockDiagnosisTest, RememberedDatesGiveTheSameAnswers) {
  OwnDates dates;
  const std::string current = issued(now_);
  const auto expect_same = [&](const std::string& certificate, Duration later) {
    EXPECT_EQ(text(dates.diagnose(certificate, root_.certificate, now_ + later)),
              text(diagnose_own_dates(certificate, root_.certificate, now_ + later)));
  };
  for (int minute = -15; minute < 15; ++minute) expect_same(current, hours(24) + minutes(minute));
  for (const int hour : {1, -24, 1}) expect_same(current, hours(hour));
  expect_same(issued(now_ + hours(48)), hours(1));
}

TEST_F(ClockDiagnosisTest, NamesThisNodesCertificateOrTheRoot) {
  const auto at = [&](Duration later) {
    return text(diagnose_own_dates(issued(now_), root_.certificate, now_ + later));
  };
  EXPECT_EQ(at(hours(23)), "");
  EXPECT_EQ(
      at(hours(48)),
      "certificate-expired: this node's certificate expired at 2027-01-02T00:00:00Z, and this "
      "host's clock read 2027-01-03T00:00:00Z");
  EXPECT_THAT(at(hours(-24)), HasSubstr("is not valid before 2026-12-31T23:00:00Z, and this host's "
                                        "clock read 2026-12-31T00:00:00Z"));
  EXPECT_THAT(at(hours(24 * 8000)), HasSubstr("root-ca-expired: the root CA certificate expired"));
}

TEST_F(ClockDiagnosisTest, ComparesWithAManager) {
  const std::string own = issued(now_);
  EXPECT_EQ(text(diagnose_manager(probe(now_, now_ + minutes(59)), own, now_)), "");
  EXPECT_EQ(text(diagnose_manager(probe(now_, now_ + hours(2)), own, now_)),
            "clock-skew: this host's clock read 2027-01-01T00:00:00Z when the clock of the manager "
            "at 10.0.0.1:2377 read 2027-01-01T02:00:00Z, and certificates tolerate a difference of "
            "only 1h");
  EXPECT_THAT(text(diagnose_manager(probe(now_ + hours(-48), std::nullopt), "", now_)),
              HasSubstr("the certificate of the manager at 10.0.0.1:2377 expired at 2026-12-31T"))
      << "an older manager does not report its clock";
  EXPECT_THAT(text(diagnose_manager(probe(now_, now_ + minutes(30)),
                                    issued(now_ + hours(-24) + minutes(10)), now_)),
              HasSubstr("expired at 2027-01-01T00:10:00Z, and the clock of the manager"));
}

}  // namespace
}  // namespace shoal::diagnose
