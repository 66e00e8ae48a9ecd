// Draws the steps of one schedule, runs them on two or three sites, and checks the whole cluster.
#pragma once

#include "test/actors/schedules/site.hpp"

#include <random>

namespace schedules {

class world {
public:
  explicit world(std::uint64_t seed);
  void run();

private:
  std::size_t draw(std::size_t bound) { return random_() % bound; }
  site& any_site() { return *sites_[draw(sites_.size())]; }
  std::string fresh_key() { return "lease" + std::to_string(++key_count_); }

  void use(site&);
  void send_changes(client&);
  void subscribe(site&, client&);
  void disturb(site&);

  /// Waits until the cluster has recovered, and compares all that is listed with the model.
  void settle();
  bool lists_agree() const;
  bool subscriptions_agree(const site& source) const;
  // These two require a cluster that has settled.
  void check_dispatch_order();
  void check_sync();
  void end_systems();

  std::mt19937_64 random_;
  std::vector<std::unique_ptr<site>> sites_;
  int key_count_ = 0;
};

} // namespace schedules
