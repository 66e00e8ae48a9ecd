// Logs subscriptions that probably select other topics than their author meant. Each kind of
// mistake is logged once for a tracker. Any thread may use it.
#pragma once

#include "actors/callbacks/notices.hpp"
#include "base/safe_text.hpp"
#include "base/text.hpp"
#include "rollcall/subscription.hpp"

#include <atomic>
#include <string>
#include <string_view>
#include <utility>

namespace rollcall::actors {

class selection_warnings {
public:
  selection_warnings(std::string node, std::string tracker)
      : node_(std::move(node)), tracker_(std::move(tracker)) {}

  /// `is_in_use()` says whether a topic has `text` as its name.
  template <class IsInUse>
  void check(selection what, std::string_view text, IsInUse is_in_use) {
    if (what == selection::all) {
      if (text.empty() || has_warned_of_text_.test_and_set()) return;
      warn("a subscription has the text " + quoted(text) + ", but selects all topics: use on_topic("
           + quoted(text) + ") or on_prefix(" + quoted(text) + "), or set `what`");
    } else if (text.ends_with('*') && !has_warned_of_wildcard_.test() && !is_in_use()
               && !has_warned_of_wildcard_.test_and_set()) {
      warn("a subscription selects " + quoted(text)
           + ", but * is not a wildcard: to select all topics that begin alike, use on_prefix("
           + quoted(text.substr(0, text.size() - 1)) + ')');
    }
  }

private:
  static std::string quoted(std::string_view text) {
    std::string result;
    append_json_string(result, text);
    return result;
  }
  void warn(const std::string& message) const {
    notify_misuse(node_, tracker_, escape_controls(message));
  }

  const std::string node_;
  const std::string tracker_;
  std::atomic_flag has_warned_of_wildcard_;
  std::atomic_flag has_warned_of_text_;
};

} // namespace rollcall::actors
