/* Prints the API's tables as JSON: all routes and gRPC methods, and the schemas of their requests. */
#include "api/etcd/methods.c" /* NOLINT(bugprone-suspicious-include): its tables are static. */

#include "api/http/parameters.h"
#include "api/route_table.h"

#include <stdlib.h>

enum { SCHEMAS_MAX = 256 };

/* Schemas are printed by their position in this list, because some of them contain themselves. */
static const struct etcd_message *schemas[SCHEMAS_MAX];
static size_t schema_count;

static void write_schema_number(const struct etcd_message *schema, struct json_writer *writer) {
    if (schema == NULL) {
        return;
    }
    size_t number = 0;
    while (number < schema_count && schemas[number] != schema) {
        number++;
    }
    if (number == SCHEMAS_MAX) {
        abort();
    }
    if (number == schema_count) {
        schemas[schema_count++] = schema;
    }
    json_write_member_uint64(writer, "schema", number);
}

static void write_texts(const char *name, const char *const *texts, size_t count, struct json_writer *writer) {
    json_write_name(writer, name);
    json_write_array_begin(writer);
    for (size_t i = 0; i < count; i++) {
        json_write_text(writer, texts[i]);
    }
    json_write_array_end(writer);
}

static void write_field(const struct etcd_field *field, struct json_writer *writer) {
    static const char *const kinds[] = {
        [ETCD_BYTES] = "bytes",     [ETCD_TEXT] = "text",    [ETCD_INT64] = "number",     [ETCD_UINT64] = "number",
        [ETCD_UINT32] = "number",   [ETCD_BOOL] = "bool",    [ETCD_ENUM] = "enum",        [ETCD_ENUMS] = "enum",
        [ETCD_MESSAGE] = "message", [ETCD_LIST] = "message", [ETCD_BYTES_LIST] = "bytes", [ETCD_TEXT_LIST] = "text"};
    enum etcd_field_kind kind = field->kind;
    json_write_object_begin(writer);
    json_write_member_text(writer, "name", field->name);
    json_write_member_uint64(writer, "number", field->number);
    json_write_member_text(writer, "kind", kinds[kind]);
    json_write_member_bool(writer, "repeated",
                           kind == ETCD_ENUMS || kind == ETCD_LIST || kind == ETCD_BYTES_LIST || kind == ETCD_TEXT_LIST);
    if (field->names != NULL) {
        write_texts("names", field->names->names, (size_t)field->names->count, writer);
    }
    write_schema_number(field->schema, writer);
    json_write_object_end(writer);
}

static void write_schemas(struct json_writer *writer) {
    json_write_name(writer, "schemas");
    json_write_array_begin(writer);
    for (size_t i = 0; i < schema_count; i++) { /* Nested schemas are appended meanwhile. */
        json_write_array_begin(writer);
        for (size_t j = 0; j < schemas[i]->count; j++) {
            write_field(&schemas[i]->fields[j], writer);
        }
        json_write_array_end(writer);
    }
    json_write_array_end(writer);
}

static void write_route(const struct route *route, struct json_writer *writer) {
    const char *body = route->body == ROUTE_NO_BODY || route->body == ROUTE_UNUSED ? "none" : "other";
    if (route->body == ROUTE_COMMAND) {
        body = "command";
    } else if (route->body == ROUTE_QUERY) {
        body = "query";
    } else if ((route->parameters & PARAMETER_QUERY) != 0 && !route->reads_keys) {
        body = "q";
    }
    json_write_member_text(writer, "method", route->method);
    json_write_member_text(writer, "path", route->path);
    json_write_member_text(writer, "role", tokens_role_name(route->role));
    json_write_member_text(writer, "body", body);
}

static void write_routes(const char *name, const struct route *routes, size_t count, struct json_writer *writer) {
    json_write_name(writer, name);
    json_write_array_begin(writer);
    for (size_t i = 0; i < count; i++) {
        json_write_object_begin(writer);
        write_route(&routes[i], writer);
        json_write_object_end(writer);
    }
    json_write_array_end(writer);
}

/* Returns NULL for a method that parses its messages with a schema that this program does not know. */
static const struct etcd_message *find_request_schema(const struct gateway_method *method) {
    if (method->route.handle == gateway_watch) {
        return &etcd_watch_message_schema;
    }
    if (method->route.handle == gateway_keepalive) {
        return etcd_request_schema(ETCD_CALL_KEEPALIVE);
    }
    return method->handle != NULL ? gateway_request_schema(method) : NULL;
}

static void write_rpc(const struct grpc_method *rpc, struct json_writer *writer) {
    json_write_member_text(writer, "rpc", rpc->path);
    json_write_member_text(writer, "role", tokens_role_name(rpc->role));
    json_write_member_bool(writer, "client_streams", rpc->streams);
}

static void write_methods(struct json_writer *writer) {
    json_write_name(writer, "methods");
    json_write_array_begin(writer);
    for (size_t i = 0; i < METHODS; i++) {
        json_write_object_begin(writer);
        json_write_name(writer, "json");
        json_write_object_begin(writer);
        write_route(&methods[i].route, writer);
        json_write_object_end(writer);
        write_rpc(&methods[i].rpc, writer);
        json_write_member_bool(writer, "streams", methods[i].streams);
        json_write_member_bool(writer, "blocks", methods[i].rpc.blocks && !methods[i].streams);
        write_schema_number(find_request_schema(&methods[i]), writer);
        json_write_object_end(writer);
    }
    json_write_array_end(writer);
}

static void write_health(struct json_writer *writer) {
    static const struct etcd_field service = {.name = "service", .kind = ETCD_TEXT, .number = 1};
    static const struct etcd_message request = {.fields = &service, .count = 1};
    json_write_name(writer, "health");
    json_write_array_begin(writer);
    for (size_t i = 0; i < HEALTH; i++) {
        json_write_object_begin(writer);
        write_rpc(&health[i], writer);
        json_write_member_bool(writer, "streams", health[i].endless);
        write_schema_number(&request, writer);
        json_write_object_end(writer);
    }
    json_write_array_end(writer);
}

/* Writes the state machine's own requests, which /v1/propose and /v1/query accept. */
static void write_machine_calls(struct json_writer *writer) {
    json_write_name(writer, "machine_calls");
    json_write_array_begin(writer);
    for (enum etcd_call call = 0; call < ETCD_CALLS; call++) {
        json_write_object_begin(writer);
        json_write_member_text(writer, "name", etcd_call_name(call));
        write_schema_number(etcd_request_schema(call), writer);
        json_write_object_end(writer);
    }
    json_write_array_end(writer);
}

int main(void) {
    struct json_writer writer = {0};
    json_write_object_begin(&writer);
    write_routes("route_table", route_table, route_count, &writer);
    write_routes("route_service_keys", &route_service_keys, 1, &writer);
    write_routes("root_routes", root_routes, ROOT_ROUTES, &writer);
    write_methods(&writer);
    write_health(&writer);
    write_texts("version_prefixes", version_prefixes, VERSION_PREFIXES, &writer);
    json_write_member_text(&writer, "legacy_prefix", legacy_prefix);
    json_write_name(&writer, "assets");
    json_write_array_begin(&writer);
    for (size_t i = 0; i < asset_count; i++) {
        json_write_text(&writer, asset_table[i].path);
    }
    json_write_array_end(&writer);
    write_machine_calls(&writer);
    write_schemas(&writer);
    json_write_object_end(&writer);
    bool written = fwrite(writer.data, 1, writer.size, stdout) == writer.size && fflush(stdout) == 0;
    json_writer_discard(&writer);
    return written ? 0 : 1;
}
