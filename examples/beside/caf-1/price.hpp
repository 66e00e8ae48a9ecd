// A message of the application, for CAF 1.x.
#pragma once

#include <caf/all.hpp>
#include <caf/openssl/manager.hpp>

#include <string>

struct price;
CAF_BEGIN_TYPE_ID_BLOCK(shop, caf::first_custom_type_id)
CAF_ADD_TYPE_ID(shop, (price))
CAF_END_TYPE_ID_BLOCK(shop)

struct price {
  std::string article;
  int cents = 0;
};

template <class Inspector>
bool inspect(Inspector& f, price& x) {
  return f.object(x).fields(f.field("article", x.article), f.field("cents", x.cents));
}

namespace detail {
struct types_first {
  types_first() {
    caf::init_global_meta_objects<caf::id_block::shop>();
    caf::openssl::manager::init_global_meta_objects();
  }
};
} // namespace detail

struct shop_config : private detail::types_first, caf::actor_system_config {
  void use_tls(const std::string& certificate, const std::string& key, const std::string& ca) {
    set("caf.openssl.certificate", certificate);
    set("caf.openssl.key", key);
    set("caf.openssl.cafile", ca);
  }
};
