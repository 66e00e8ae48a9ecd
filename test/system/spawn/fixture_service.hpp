// An actor that uses all names for services, for the deterministic fixtures of both CAF series.
#pragma once

#include <rollcall/service.hpp>
#include <string>

inline caf::behavior service_member(caf::event_based_actor* self,
                                    const rollcall::tracker_actor& lobby, std::string* log) {
  using namespace rollcall;
  own_presence{self, lobby}.set("team", "ada");
  follow(self, lobby, on_topic("team"));
  send_request(self, lobby, ask_any_msg{"team", caf::make_message("any ")}, caf::infinite)
      .then([](const ask_reply&) {});
  send_request(self, lobby, ask_all_msg{"team", caf::make_message("all ")}, caf::infinite)
      .then([](const ask_all_reply&) {});
  return {[log](const std::string& request) { *log += request; },
          [log](const diff_msg& diff) {
            for (const auto& topic : *diff.changes)
              for (const auto& one : topic.joins) *log += "+" + one.key + " ";
          }};
}
