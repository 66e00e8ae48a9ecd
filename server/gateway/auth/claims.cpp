#include "gateway/auth/claims.hpp"

#include "gateway/auth/mistakes.hpp"

#include <algorithm>
#include <set>
#include <utility>

namespace rollcall::gateway {

namespace {

constexpr std::size_t max_meta_claims = 32; // each update of a meta looks up all of them

struct meta_claim {
  std::string_view field, path;
};

/// Without a field, the last part of the path names it: `user_metadata.name` gives `name`.
meta_claim split_meta_claim(std::string_view text) {
  const auto equals = text.find('=');
  if (equals != text.npos) return {text.substr(0, equals), text.substr(equals + 1)};
  return {text.substr(text.find_last_of("./") + 1), text};
}

void append_scalar(std::vector<std::string>& to, meta_view x) {
  if (const auto text = x.as_string(); text && !text->empty())
    to.emplace_back(*text);
  else if (x.as_int() || x.as_bool())
    to.push_back(x.to_json());
}

void append_values(std::vector<std::string>& to, meta_view within, std::string_view path) {
  if (within.type() == meta_view::kind::array) {
    for (const auto element : within)
      if (element.value.type() == meta_view::kind::map) append_values(to, element.value, path);
  } else if (const auto claim = find_claim(within, path)) {
    append_scalar(to, claim);
    if (claim.type() == meta_view::kind::array)
      for (const auto element : claim) append_scalar(to, element.value);
  } else {
    for (auto dot = path.find('.'); dot != path.npos; dot = path.find('.', dot + 1))
      if (const auto outer = within[path.substr(0, dot)])
        append_values(to, outer, path.substr(dot + 1));
  }
}

std::vector<std::string> scope_words(std::string_view text) {
  std::vector<std::string> words;
  while (!text.empty()) {
    const auto word = text.substr(0, text.find(' '));
    if (!word.empty()) words.emplace_back(word);
    text.remove_prefix(std::min(word.size() + 1, text.size()));
  }
  return words;
}

/// `find` returns the value for one of the `meta_claims`, or an absent one.
template <class Find>
meta replace_claims(meta data, const std::vector<std::string>& meta_claims, Find find) {
  if (meta_claims.empty() || !data.valid()) return data;
  auto value = data.to_value();
  auto& fields = std::get<meta_value::map>(value.data());
  for (const auto& text : meta_claims) {
    const auto wanted = split_meta_claim(text);
    std::erase_if(fields, [&](const auto& x) { return x.first == wanted.field; });
    if (const meta_view claim = find(wanted)) fields.emplace_back(wanted.field, claim);
  }
  return meta{value};
}

} // namespace

meta_view find_claim(meta_view claims, std::string_view path) {
  if (const auto whole = claims[path]) return whole;
  for (auto dot = path.find('.'); dot != path.npos; dot = path.find('.', dot + 1))
    if (const auto outer = claims[path.substr(0, dot)])
      if (const auto inner = find_claim(outer, path.substr(dot + 1))) return inner;
  return {};
}

std::vector<std::string> claim_values(meta_view claims, std::string_view path) {
  const auto claim = find_claim(claims, path);
  if (const auto text = claim.as_string(); text && (path == "scope" || path == "scp"))
    return scope_words(*text);
  std::vector<std::string> values;
  append_values(values, claims, path);
  return values;
}

std::string check_meta_claims(const std::vector<std::string>& meta_claims) {
  if (meta_claims.size() > max_meta_claims)
    return "--meta-claim is given more than " + std::to_string(max_meta_claims)
           + " times: remove some, or copy one claim that contains the others";
  std::set<std::string_view> fields;
  for (const auto& text : meta_claims) {
    const auto wrong = [&](std::string_view why) {
      return ("--meta-claim \"" + text + "\": ").append(why);
    };
    if (const auto why = name_mistake(text); !why.empty()) return wrong(why);
    const auto [field, path] = split_meta_claim(text);
    if (field.empty() || path.empty() || text.find_first_of(" \t,{}*'[]") != text.npos)
      return wrong("write one CLAIM or FIELD=CLAIM, such as avatar=user_metadata.avatar_url");
    if (field.starts_with("phx_"))
      return wrong(
          "fields that start with phx_ are reserved: choose a different field with FIELD=CLAIM");
    if (!fields.insert(field).second)
      return wrong("another claim is already copied to this field: choose a different field with "
                   "FIELD=CLAIM");
  }
  return {};
}

meta with_claims(meta data, const std::vector<std::string>& meta_claims, const grant& rights) {
  return replace_claims(std::move(data), meta_claims, [&](const meta_claim& x) {
    return find_claim(rights.claims.view(), x.path);
  });
}

meta with_copied_claims(meta data, const std::vector<std::string>& meta_claims,
                        const meta& copied) {
  return replace_claims(std::move(data), meta_claims,
                        [&](const meta_claim& x) { return copied.view()[x.field]; });
}

} // namespace rollcall::gateway
