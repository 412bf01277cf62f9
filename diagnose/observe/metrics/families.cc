#include "diagnose/observe/metrics/families.h"

#include "base/codec/unicode.h"

namespace shoal::diagnose::metrics {

Family::Family(diagnose::GetMetricsResponse& out, diagnose::MetricFamily::Type type,
               const char* name, const char* help)
    : family_(*out.add_families()) {
  family_.set_name(name);
  family_.set_help(help);
  family_.set_type(type);
}

diagnose::MetricSeries& Family::series(Labels labels) {
  diagnose::MetricSeries wanted;
  std::string key;
  for (const auto& [name, value] : labels) {
    diagnose::MetricSeries::Label& label = *wanted.add_labels();
    label.set_name(std::string(name));
    // A hostname may be any bytes, and one value that is not UTF-8 would fail the whole scrape.
    label.set_value(escape_line(value));
    key.append(label.value()).push_back('\n');
  }
  diagnose::MetricSeries*& found = by_labels_[key];
  if (found == nullptr) {
    found = family_.add_series();
    *found = std::move(wanted);
  }
  return *found;
}

diagnose::GetMetricsResponse Families::finish() && {
  Family folded = gauge("shoal_folded_objects", "Objects that are summed up under _other.");
  for (const auto& [kind, count] : folded_) folded.add({{"kind", kind}}, count);
  diagnose::GetMetricsResponse out;
  for (diagnose::MetricFamily& family : *response_.mutable_families()) {
    if (!family.series().empty()) *out.add_families() = std::move(family);
  }
  return out;
}

}  // namespace shoal::diagnose::metrics
