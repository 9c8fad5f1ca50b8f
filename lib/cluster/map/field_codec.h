// Encoder and Decoder: the two visitors that turn field lists (map/rows.h, map/command_codec.cc)
// into bytes and back. The form is canonical: equal values are equal bytes, and bytes that another
// order, a duplicate key or an odd truth value made are refused. The Decoder never allocates more
// than a small multiple of what it was given: texts and counts are checked against the bytes that
// are left before anything is reserved.
//
// Fields that were added later (`since`, map/fields.h) are not in their place but in a tail behind
// the whole value: the highest level of those that are set, then all up to that level, in the order
// in which they are met. While none is set there is no tail.
#pragma once
#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "cluster/map/rows.h"
#include "cluster/map/valid.h"

namespace sp::map {

class Encoder {
 public:
  explicit Encoder(Writer& out) : out_(out) {}
  Encoder(Writer& out, Writer& tail, uint32_t tail_level)
      : out_(out), tail_(&tail), tail_level_(tail_level) {}
  // The highest level of the added fields that were set, or 0.
  uint32_t level_seen() const { return level_seen_; }

  template <class T>
  void operator()(const char*, const T& value) {
    put(value);
  }
  void hex(const char*, uint64_t value) { out_.number(value); }
  template <class T>
  void since(uint32_t level, const char*, const T& value) {
    if (level > tail_level_ && value == T{}) return;
    Writer unused;
    Writer& to = level <= tail_level_ ? *tail_ : unused;
    Encoder inner(to, to, tail_level_);
    inner.put(value);
    if (value != T{}) level_seen_ = std::max({level_seen_, level, inner.level_seen_});
  }

  template <class T>
  void put(const T& value) {
    if constexpr (std::is_same_v<T, bool>)
      out_.number(uint8_t{value});
    else if constexpr (std::is_integral_v<T> || std::is_enum_v<T>)
      out_.number(value);
    else
      fields(*this, value);
  }
  void put(const std::string& value) { out_.text(value); }
  void put(const ServiceId& value) { out_.number(value.packed()); }
  void put(const SetId& value) { out_.number(value.packed()); }
  template <class T>
  void put(const std::optional<T>& value) {
    put(value.has_value());
    if (value) put(*value);
  }
  template <class T>
  void put(const std::vector<T>& values) {
    put_all(values);
  }
  template <class T>
  void put(const std::set<T>& values) {
    put_all(values);
  }
  template <class K, class T>
  void put(const std::map<K, T>& values) {
    put_all(values);
  }
  template <class A, class B>
  void put(const std::pair<A, B>& value) {
    put(value.first);
    put(value.second);
  }

 private:
  template <class C>
  void put_all(const C& values) {
    out_.number(static_cast<uint32_t>(values.size()));
    for (const auto& value : values) put(value);
  }
  Writer& out_;
  Writer* tail_ = nullptr;
  uint32_t tail_level_ = 0, level_seen_ = 0;
};

class Decoder {
 public:
  static constexpr uint32_t text_bytes_max = limits::kv_value_bytes_max;
  static constexpr uint32_t list_count_max = limits::kv_keys_per_bucket_max;

  explicit Decoder(Reader& in) : in_(in) {}
  Decoder(Reader& in, Reader& tail, uint32_t tail_level)
      : in_(in), tail_(&tail), tail_level_(tail_level) {}
  bool failed() const { return bad_ || in_.failed(); }
  // The highest level of the added fields that were set, or 0.
  uint32_t level_seen() const { return level_seen_; }
  uint32_t count(uint32_t count_max = list_count_max) {
    const uint32_t value = in_.count(count_max);
    bad_ |= value > in_.rest().size();
    return failed() ? 0 : value;
  }

  template <class T>
  void operator()(const char*, T& value) {
    get(value);
  }
  void hex(const char*, uint64_t& value) { value = in_.number<uint64_t>(); }
  template <class T>
  void since(uint32_t level, const char*, T& value) {
    value = T{};
    if (level > tail_level_) return;
    Decoder inner(*tail_, *tail_, tail_level_);
    inner.get(value);
    bad_ |= inner.failed();
    if (value != T{}) level_seen_ = std::max({level_seen_, level, inner.level_seen_});
  }

  template <class T>
  void get(T& value) {
    if constexpr (std::is_same_v<T, bool>) {
      const auto byte = in_.number<uint8_t>();
      bad_ |= byte > 1;
      value = byte == 1;
    } else if constexpr (std::is_integral_v<T>) {
      value = in_.number<T>();
    } else if constexpr (std::is_enum_v<T>) {
      value = static_cast<T>(in_.number<std::underlying_type_t<T>>());
      bad_ |= !is_valid(value);
    } else {
      fields(*this, value);
    }
  }
  void get(std::string& value) { value = in_.text(text_bytes_max); }
  void get(ServiceId& value) {
    value = ServiceId::from_packed(in_.number<uint32_t>());
    bad_ |= !is_valid(value.kind);
  }
  void get(SetId& value) { value = SetId::from_packed(in_.number<uint32_t>()); }
  template <class T>
  void get(std::optional<T>& value) {
    bool present = false;
    get(present);
    value.reset();
    if (present && !failed()) get(value.emplace());
  }
  template <class T>
  void get(std::vector<T>& values) {
    values.clear();
    for (uint32_t left = count(); left > 0 && !failed(); --left) get(values.emplace_back());
  }
  template <class T>
  void get(std::set<T>& values) {
    values.clear();
    for (uint32_t left = count(); left > 0 && !failed(); --left) {
      T value{};
      get(value);
      bad_ |= !values.empty() && !(*values.rbegin() < value);
      values.insert(values.end(), std::move(value));
    }
  }
  template <class K, class T>
  void get(std::map<K, T>& values) {
    values.clear();
    for (uint32_t left = count(); left > 0 && !failed(); --left) {
      K key{};
      T value{};
      get(key);
      get(value);
      bad_ |= !values.empty() && !(values.rbegin()->first < key);
      values.emplace_hint(values.end(), std::move(key), std::move(value));
    }
  }
  template <class A, class B>
  void get(std::pair<A, B>& value) {
    get(value.first);
    get(value.second);
  }

 private:
  Reader& in_;
  Reader* tail_ = nullptr;
  uint32_t tail_level_ = 0, level_seen_ = 0;
  bool bad_ = false;
};

// Writes what put(Encoder&) puts, and its tail. Nothing may follow it in `out`.
template <class Put>
void encode_whole(Writer& out, const Put& put) {
  Encoder head(out);
  put(head);
  if (head.level_seen() == 0) return;
  Writer unused;
  Encoder tail(unused, out.number(head.level_seen()), head.level_seen());
  put(tail);
}

// Whether the bytes are exactly what get(Decoder&) takes, and its tail. Where the tail begins is
// known only after one pass, so `get` is called again if there is one.
template <class Get>
bool decode_whole(Bytes bytes, const Get& get) {
  Reader in(bytes);
  Decoder head(in);
  if (!get(head) || head.failed()) return false;
  if (in.finished()) return true;
  const auto level = in.number<uint32_t>();
  if (level == 0) return false;
  Reader again(bytes);
  Decoder all(again, in, level);
  return get(all) && !all.failed() && in.finished() && all.level_seen() == level;
}

// The feature level that the added fields in the value ask for, or 0.
template <class T>
uint32_t level_of_fields(const T& value) {
  Writer unused;
  Encoder encoder(unused);
  encoder.put(value);
  return encoder.level_seen();
}

template <class T>
std::vector<std::byte> encode_value(const T& value) {
  Writer out;
  encode_whole(out, [&value](Encoder& encoder) { encoder.put(value); });
  return std::move(out).take();
}
inline std::vector<std::byte> encode_value(const std::monostate&) { return {}; }

// Whether the bytes are exactly one value.
template <class T>
bool decode_into(Bytes bytes, T& value) {
  return decode_whole(bytes, [&value](Decoder& decoder) {
    decoder.get(value);
    return true;
  });
}

// The value that is exactly these bytes, or none.
template <class T>
std::optional<T> decode_value(Bytes bytes) {
  T value{};
  if (!decode_into(bytes, value)) return std::nullopt;
  return value;
}

template <class Row>
Change to_change(const Row& row) {
  return {Rows<Row>::table, encode_value(Rows<Row>::key(row)), encode_value(row)};
}
template <class Row>
Change to_removal(const typename Rows<Row>::Key& key) {
  return {Rows<Row>::table, encode_value(key), std::nullopt};
}

}  // namespace sp::map
