/* The interfaces that serve each built-in state machine. They cannot be traits, since server/machine lies below api. */
#include "api/api.h"
#include "api/etcd/gateway.h"
#include "api/kv/dialect.h"
#include "server/machine/traits.h"

static const struct {
    const struct machine_traits *traits;
    const struct kv_dialect *kv_dialect;
    const struct extension_api *extension_api;
} interfaces[] = {{&hashmap_traits, &kv_dialect_hashmap, NULL}, {&etcd_traits, &kv_dialect_etcd, &gateway_api}};

void api_select_machine(struct api_options *options, const struct machine *machine) {
    const struct machine_traits *traits = machine_traits_of(machine);
    options->machine = machine;
    options->users = traits->users;
    options->key_source = traits->key_source;
    if (traits->is_service) {
        options->kv_dialect = &kv_dialect_hashmap;
    }
    for (size_t i = 0; i < sizeof interfaces / sizeof interfaces[0]; i++) {
        if (interfaces[i].traits == traits) {
            options->kv_dialect = interfaces[i].kv_dialect;
            options->extension_api = interfaces[i].extension_api;
        }
    }
}
