// A message of the application, for CAF 0.17.
#pragma once

#include <caf/all.hpp>

#include <string>

struct price {
  std::string article;
  int cents = 0;
};

template <class Inspector>
typename Inspector::result_type inspect(Inspector& f, price& x) {
  return f(caf::meta::type_name("price"), x.article, x.cents);
}

struct shop_config : caf::actor_system_config {
  shop_config() { add_message_type<price>("price"); }

  void use_tls(const std::string& certificate, const std::string& key, const std::string& ca) {
    openssl_certificate = certificate;
    openssl_key = key;
    openssl_cafile = ca;
  }
};
