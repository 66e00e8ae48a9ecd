#include "gateway/rooms/presence_json.hpp"

#include "base/text.hpp"
#include "json/names.hpp"

#include <algorithm>
#include <iterator>

namespace rollcall::gateway {

namespace {

constexpr std::string_view reserved[] = {"phx_ref", "phx_ref_prev"};

/// Omits the members that `more` has, too.
void append_members(std::string& out, meta_view data, meta_view more) {
  auto other = more.begin(); // both are in order of name
  for (const auto [name, value] : data) {
    while (other != more.end() && (*other).name < name) ++other;
    if (other != more.end() && (*other).name == name) continue;
    if (std::find(std::begin(reserved), std::end(reserved), name) != std::end(reserved)) continue;
    append_json_string(out, name);
    out += ':';
    append_json(out, value);
    out += ',';
  }
}

/// Writes presences. Requires order of key.
class grouped {
public:
  explicit grouped(std::string& out, const profiles* known = nullptr) : out_(out), known_(known) {
    out_ += '{';
  }

  void add(std::string_view key, meta_view data, const ref& now, const std::optional<ref>& before) {
    if (keys_ > 0 && key == key_) {
      out_ += ',';
    } else {
      out_ += keys_ > 0 ? "]}," : "";
      append_json_name(out_, key);
      out_ += R"(:{"metas":[)";
      key_ = key;
      ++keys_;
      more_ = {};
      if (known_ != nullptr)
        if (const auto found = known_->find(key); found != known_->end())
          more_ = found->second.view();
    }
    append_meta(out_, data, now, before, more_);
  }
  void close() { out_ += keys_ > 0 ? "]}}" : "}"; }
  std::size_t keys() const noexcept { return keys_; }
  const std::string& key() const noexcept { return key_; }

private:
  std::string& out_;
  const profiles* known_;
  meta_view more_; // of the last key
  std::string key_;
  std::size_t keys_ = 0;
};

void append_all(std::string& out, const std::vector<presence>& all, const profiles* known) {
  grouped by_key(out, known);
  for (const auto& p : all) by_key.add(p.key, p.meta.view(), p.ref, p.prev_ref);
  by_key.close();
}

} // namespace

void append_meta(std::string& out, meta_view data, const ref& now,
                 const std::optional<ref>& before, meta_view more) {
  out += '{';
  append_members(out, data, more);
  if (more.size() != 0) append_members(out, more, {});
  out.append(R"("phx_ref":")").append(to_string(now)).append("\"");
  if (before) out.append(R"(,"phx_ref_prev":")").append(to_string(*before)).append("\"");
  out += '}';
}

std::string state_json(const member_list& all, const profiles* known, std::string_view omitted) {
  std::string out;
  out.reserve(all.entries().size() * 96 + 2);
  grouped by_key(out, known);
  for (const auto& [id, x] : all.entries())
    if (id.first != omitted) by_key.add(id.first, x.meta.view(), id.second, x.prev_ref);
  by_key.close();
  return out;
}

std::string diff_json(const std::vector<presence>& joins, const std::vector<presence>& leaves,
                      const profiles* known) {
  std::string out;
  out.reserve((joins.size() + leaves.size()) * 160 + 32);
  out += R"({"joins":)";
  append_all(out, joins, known);
  out += R"(,"leaves":)";
  append_all(out, leaves, known);
  out += '}';
  return out;
}

std::vector<std::string> page_keys(const member_list& all, const std::string& after,
                                   std::size_t limit) {
  std::vector<std::string> keys;
  for (auto i = all.after(after); i != all.entries().end(); ++i) {
    const auto& key = i->first.first;
    if (!keys.empty() && keys.back() == key) continue;
    if (keys.size() == limit) break;
    keys.push_back(key);
  }
  return keys;
}

std::string page_json(const member_list& all, const std::string& after, std::size_t limit,
                      const profiles* known) {
  std::string out = R"({"presences":)";
  grouped by_key(out, known);
  auto i = all.after(after);
  for (; i != all.entries().end(); ++i) {
    const auto& [id, x] = *i;
    const bool full = by_key.keys() == limit || out.size() >= most_page_bytes;
    if (full && id.first != by_key.key()) break;
    by_key.add(id.first, x.meta.view(), id.second, x.prev_ref);
  }
  by_key.close();
  out += R"(,"next":)";
  if (i == all.entries().end())
    out += "null";
  else
    append_json_string(out, spell_exactly(by_key.key()));
  out += R"(,"count":)" + std::to_string(all.entries().size());
  out += R"(,"keys":)" + std::to_string(all.keys()) + "}";
  return out;
}

} // namespace rollcall::gateway
