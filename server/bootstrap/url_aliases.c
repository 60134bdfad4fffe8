#include "server/bootstrap/url_aliases.h"

#include "server/base/memory.h"
#include "server/bootstrap/lookup.h"
#include "server/options/option_value.h"

#include <stdlib.h>
#include <string.h>

/* Returns true if the URLs have the same scheme and port, and their hosts have an address in common. */
static bool is_alias(const char *left, const char *right) {
    if (!members_url_valid(left, strlen(left)) || !members_url_valid(right, strlen(right))) {
        return false;
    }
    const size_t scheme_size = strcspn(left, ":") + strlen("://");
    if (strncmp(left, right, scheme_size) != 0 || strcmp(strrchr(left, ':'), strrchr(right, ':')) != 0) {
        return false;
    }
    struct lookup_found *found = memory_alloc(2 * sizeof *found);
    lookup_now(left + scheme_size, &found[0]);
    lookup_now(right + scheme_size, &found[1]);
    bool has_common = false;
    for (size_t i = 0; i < found[0].count; i++) {
        for (size_t j = 0; j < found[1].count; j++) {
            has_common = has_common || strcmp(found[0].urls[i], found[1].urls[j]) == 0;
        }
    }
    free(found);
    return has_common;
}

/* Returns the item of `urls` that equals `url`, else one that is an alias of it, else NULL. */
static const char *find_alias(char *const *urls, const char *url) {
    for (char *const *at = urls; *at != NULL; at++) {
        if (strcmp(*at, url) == 0) {
            return *at;
        }
    }
    while (*urls != NULL && !is_alias(*urls, url)) {
        urls++;
    }
    return *urls;
}

/* Returns the URLs that the initial cluster has for this member, as a list that the caller frees. */
static char **select_listed_urls(const struct options_member *given) {
    const size_t name_size = strlen(given->name);
    char **items = option_value_list(given->initial_cluster);
    char **urls = option_value_list("");
    for (char **item = items; *item != NULL; item++) {
        if (strncmp(*item, given->name, name_size) == 0 && (*item)[name_size] == '=') {
            urls = option_value_list_add(urls, *item + name_size + 1);
        }
    }
    option_value_free_list(items);
    return urls;
}

void url_aliases_adopt_listed(struct options_member *given) {
    if (given->initial_cluster == NULL) {
        return;
    }
    char **listed = select_listed_urls(given);
    char **advertised = option_value_list(given->peer_urls);
    char adopted[MEMBERS_URLS_SIZE] = "";
    bool has_all = true;
    for (char **url = advertised; has_all && *url != NULL; url++) {
        const char *alias = find_alias(listed, *url);
        has_all = alias != NULL && members_urls_add(adopted, json_span_of(alias));
    }
    if (has_all) {
        free(given->peer_urls);
        given->peer_urls = memory_text(adopted, strlen(adopted));
    }
    option_value_free_list(advertised);
    option_value_free_list(listed);
}

/* Returns the peer URLs of `member` as a list that the caller frees. */
static char **list_peer_urls(const struct members_member *member) {
    return option_value_list_add(option_value_list(member->profile.other_urls), member->url);
}

static bool has_alias(const struct members_member *member, const struct members_member *self) {
    char **urls = list_peer_urls(member);
    char **own_urls = list_peer_urls(self);
    bool is_found = false;
    for (char **url = own_urls; !is_found && *url != NULL; url++) {
        is_found = find_alias(urls, *url) != NULL;
    }
    option_value_free_list(own_urls);
    option_value_free_list(urls);
    return is_found;
}

void url_aliases_adopt_member(struct members_member *self, const struct members *members) {
    struct members_member urls_only = *self;
    urls_only.id = 0;
    if (members_find_by_urls(members, &urls_only) != NULL) {
        return;
    }
    for (size_t i = 0; i < members->count; i++) {
        const struct members_member *member = &members->list[i];
        if (has_alias(member, self)) {
            memcpy(self->url, member->url, sizeof self->url);
            memcpy(self->profile.other_urls, member->profile.other_urls, sizeof self->profile.other_urls);
            return;
        }
    }
}
