#include "server/options/option_value.h"

#include "server/base/memory.h"
#include "server/json/json.h"
#include "server/members/urls.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

bool option_value_number(const char *text, uint64_t maximum, uint64_t *out_number) {
    return json_number_uint64(json_span_of(text), maximum, out_number);
}

bool option_value_size(const char *text, uint64_t maximum, uint64_t *out_bytes) {
    static const char *const units[] = {"", "KiB", "MiB", "GiB"};
    const struct json_span digits = {text, strspn(text, "0123456789")};
    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
        if (strcmp(text + digits.size, units[i]) == 0 && json_number_uint64(digits, maximum >> (10 * i), out_bytes)) {
            *out_bytes <<= 10 * i;
            return true;
        }
    }
    return false;
}

enum command_line_form option_value_machine_form(const char *text) {
    return strpbrk(text, "/:") != NULL ? COMMAND_LINE_PATH : COMMAND_LINE_KEYWORD;
}

bool option_value_host_port(const char *text, uint16_t port_min, struct options_address *out_address) {
    const struct url url = url_split_authority(text, strlen(text));
    uint64_t port;
    if (url.host.size == 0 || url.port.data == NULL || !option_value_number(url.port.data, UINT16_MAX, &port) ||
        port < port_min) {
        return false;
    }
    const bool is_name = strcspn(text, " []*/") >= url.host.size;
    struct options_address address = {.port = (uint16_t)port};
    if (!(is_name || host_is_address(url.host)) || !url_copy_host(url.host, address.host, sizeof address.host)) {
        return false;
    }
    *out_address = address;
    return true;
}

bool option_value_address(const char *text, struct options_address *out_address) {
    return option_value_host_port(text, 1, out_address);
}

bool option_value_wildcard(const char *host) {
    struct in_addr ipv4;
    struct in6_addr ipv6;
    if (inet_pton(AF_INET6, host, &ipv6) == 1) {
        return IN6_IS_ADDR_UNSPECIFIED(&ipv6);
    }
    /* inet_aton takes `0` and `0.0` for it as well, as getaddrinfo does. */
    return inet_aton(host, &ipv4) == 1 && ipv4.s_addr == htonl(INADDR_ANY);
}

char **option_value_list(const char *text) {
    char *items = command_line_copy_value(text, COMMAND_LINE_LIST);
    size_t capacity = 0;
    size_t count = 0;
    char **list = memory_grow(NULL, &capacity, 1, sizeof *list);
    for (const char *item = items + strspn(items, ", \t\r\n"); *item != '\0'; item += strspn(item, ",")) {
        const size_t size = strcspn(item, ",");
        list = memory_grow(list, &capacity, count + 2, sizeof *list);
        list[count++] = memory_text(item, size);
        item += size;
    }
    free(items);
    list[count] = NULL;
    return list;
}

char **option_value_list_add(char **list, const char *item) {
    size_t count = 0;
    while (list != NULL && list[count] != NULL) {
        count++;
    }
    list = memory_realloc(list, (count + 2) * sizeof *list);
    list[count] = memory_text(item, strlen(item));
    list[count + 1] = NULL;
    return list;
}

void option_value_free_list(char **list) {
    for (char **item = list; item != NULL && *item != NULL; item++) {
        free(*item);
    }
    free(list);
}
