// The encoding of messages between shoald and shoal-dataplane (docs/protocol/dataplane.md).
//
//   Bytes bytes = encode(request);
//   Request request = SHOAL_TRY(decode<Request>(bytes));
//
// A message is a plain struct, whose members are encoded in the order of their declaration. They
// may be integers, enums, durations, strings, addresses, IDs, arrays, vectors, sets, maps, pairs,
// optionals, variants and other plain structs. For any other class, specialize Codec. A decoded
// enum may have any value of its underlying type.
#pragma once

#include <algorithm>
#include <array>
#include <boost/pfr/core.hpp>
#include <chrono>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>

#include "base/codec/bytes.h"
#include "base/types/id.h"
#include "base/types/result.h"

namespace shoal::worker::dataplane {

// Has `static void write(ByteWriter&, const T&)` and `static void read(ByteReader&, T&)`.
template <typename T>
struct Codec;

template <typename... T>
void write_values(ByteWriter& out, const T&... values) {
  (Codec<T>::write(out, values), ...);
}
template <typename... T>
void read_values(ByteReader& in, T&... values) {
  (Codec<T>::read(in, values), ...);
}

template <typename T>
Bytes encode(const T& value) {
  ByteWriter out;
  write_values(out, value);
  return out.take();
}

template <typename T>
Result<T> decode(ByteView bytes) {
  ByteReader in(bytes);
  T value{};
  read_values(in, value);
  if (!in.done()) return data_loss("malformed message on the data plane's socket");
  return value;
}

template <typename T>
struct Codec {
  static_assert(std::is_aggregate_v<T>, "specialize Codec for this class");
  static void write(ByteWriter& out, const T& value) {
    boost::pfr::for_each_field(value, [&](const auto& each) { write_values(out, each); });
  }
  static void read(ByteReader& in, T& value) {
    boost::pfr::for_each_field(value, [&](auto& each) { read_values(in, each); });
  }
};

template <typename T>
  requires std::is_integral_v<T> || std::is_enum_v<T>
struct Codec<T> {
  static void write(ByteWriter& out, T value) { out.varint(static_cast<uint64_t>(value)); }
  static void read(ByteReader& in, T& value) {
    const uint64_t number = in.varint();
    value = static_cast<T>(number);
    if (static_cast<uint64_t>(value) != number) in.fail();
  }
};

template <typename Rep, typename Period>
struct Codec<std::chrono::duration<Rep, Period>> {
  using T = std::chrono::duration<Rep, Period>;
  static void write(ByteWriter& out, T value) { write_values(out, value.count()); }
  static void read(ByteReader& in, T& value) { value = T(static_cast<Rep>(in.varint())); }
};

template <>
struct Codec<std::string> {
  static void write(ByteWriter& out, const std::string& value) { out.text(value); }
  static void read(ByteReader& in, std::string& value) { value = in.text(in.remaining()); }
};

template <size_t N>
struct Codec<std::array<uint8_t, N>> {
  static void write(ByteWriter& out, const std::array<uint8_t, N>& value) { out.raw(value); }
  static void read(ByteReader& in, std::array<uint8_t, N>& value) {
    std::ranges::copy(in.raw(N), value.begin());
  }
};

template <typename T, size_t N>
struct Codec<std::array<T, N>> {
  static void write(ByteWriter& out, const std::array<T, N>& value) {
    for (const T& each : value) write_values(out, each);
  }
  static void read(ByteReader& in, std::array<T, N>& value) {
    for (T& each : value) read_values(in, each);
  }
};

template <>
struct Codec<Ip> {
  static void write(ByteWriter& out, const Ip& value) { out.ip(value); }
  static void read(ByteReader& in, Ip& value) { value = in.ip(); }
};

template <>
struct Codec<Mac> {
  static void write(ByteWriter& out, const Mac& value) { out.raw(value.bytes()); }
  static void read(ByteReader& in, Mac& value) {
    std::array<uint8_t, 6> bytes{};
    read_values(in, bytes);
    value = Mac(bytes);
  }
};

template <typename Tag>
struct Codec<StrongId<Tag>> {
  static void write(ByteWriter& out, const StrongId<Tag>& value) { out.text(value.view()); }
  static void read(ByteReader& in, StrongId<Tag>& value) {
    value = StrongId<Tag>(as_text(in.bytes(in.remaining())));
  }
};

template <>
struct Codec<Error> {
  static void write(ByteWriter& out, const Error& value) {
    write_values(out, value.code, value.message, value.reason, value.subject);
  }
  static void read(ByteReader& in, Error& value) {
    read_values(in, value.code, value.message, value.reason, value.subject);
    if (value.code < ErrorClass{} || value.code > ErrorClass::kInternal) in.fail();
  }
};

template <typename A, typename B>
struct Codec<std::pair<A, B>> {
  static void write(ByteWriter& out, const std::pair<A, B>& value) {
    write_values(out, value.first, value.second);
  }
  static void read(ByteReader& in, std::pair<A, B>& value) {
    read_values(in, value.first, value.second);
  }
};

template <typename T>
struct Codec<std::optional<T>> {
  static void write(ByteWriter& out, const std::optional<T>& value) {
    write_values(out, value.has_value());
    if (value) write_values(out, *value);
  }
  static void read(ByteReader& in, std::optional<T>& value) {
    bool present = false;
    read_values(in, present);
    value.reset();
    if (present) read_values(in, value.emplace(T{}));
  }
};

template <typename... T>
struct Codec<std::variant<T...>> {
  static void write(ByteWriter& out, const std::variant<T...>& value) {
    out.varint(value.index());
    std::visit([&](const auto& held) { write_values(out, held); }, value);
  }
  static void read(ByteReader& in, std::variant<T...>& value) {
    const uint64_t index = in.varint();
    if (index >= sizeof...(T)) return in.fail();
    uint64_t next = 0;
    ((next++ == index ? read_values(in, value.template emplace<T>(T{})) : void()), ...);
  }
};

// Vectors, sets and maps.
template <typename T>
  requires requires(T all, typename T::value_type one) { all.insert(all.end(), std::move(one)); }
struct Codec<T> {
  static void write(ByteWriter& out, const T& value) {
    out.varint(value.size());
    for (const auto& each : value) {
      if constexpr (requires { typename T::mapped_type; }) {
        write_values(out, each.first, each.second);
      } else {
        write_values(out, each);
      }
    }
  }
  static void read(ByteReader& in, T& value) {
    value.clear();
    uint64_t count = in.varint();
    if (count > in.remaining()) return in.fail();  // Every element takes at least one byte.
    for (; count > 0 && in.ok(); --count) {
      if constexpr (requires { typename T::mapped_type; }) {
        std::pair<typename T::key_type, typename T::mapped_type> each{};
        read_values(in, each);
        value.insert(value.end(), std::move(each));
      } else {
        typename T::value_type each{};
        read_values(in, each);
        value.insert(value.end(), std::move(each));
      }
    }
  }
};

}  // namespace shoal::worker::dataplane
