// Builds the answer to GetMetrics, and bounds its label values.
#pragma once

#include <initializer_list>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "proto/metrics.pb.h"

namespace shoal::diagnose::metrics {

// A metric has series for at most this many networks, subnets, services or paths.
inline constexpr size_t kMaxNamed = 100;
// The rest is summed up under this label value. No network or service can have it as its name.
inline constexpr char kOther[] = "_other";

using Labels = std::initializer_list<std::pair<std::string_view, std::string_view>>;

class Family {
 public:
  Family(diagnose::GetMetricsResponse& out, diagnose::MetricFamily::Type type, const char* name,
         const char* help);

  // Values with equal labels are added up, because Prometheus rejects duplicate series.
  template <typename Number>
  diagnose::MetricSeries& add(Labels labels, Number value) {
    diagnose::MetricSeries& found = series(labels);
    found.set_value(found.value() + static_cast<double>(value));
    return found;
  }
  template <typename Number>
  void add(Number value) {
    add({}, value);
  }

 private:
  diagnose::MetricSeries& series(Labels labels);

  diagnose::MetricFamily& family_;
  std::map<std::string, diagnose::MetricSeries*> by_labels_;
};

class Families {
 public:
  Family gauge(const char* name, const char* help) {
    return {response_, diagnose::MetricFamily::GAUGE, name, help};
  }
  Family counter(const char* name, const char* help) {
    return {response_, diagnose::MetricFamily::COUNTER, name, help};
  }
  Family histogram(const char* name, const char* help) {
    return {response_, diagnose::MetricFamily::HISTOGRAM, name, help};
  }
  // Reports how many objects of this kind have no series of their own.
  void set_folded(const char* kind, size_t count) { folded_[kind] = count; }

  // Returns the families that have a series.
  diagnose::GetMetricsResponse finish() &&;

 private:
  diagnose::GetMetricsResponse response_;
  std::map<std::string, size_t> folded_;
};

}  // namespace shoal::diagnose::metrics
