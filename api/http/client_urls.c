#include "api/http/client_urls.h"

#include "server/base/text.h"
#include "server/members/urls.h"

#include <stdio.h>
#include <string.h>

const char *client_urls_find(const struct client_urls *urls, raft_node_id id, const char *url, uint64_t now_ms) {
    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
        const struct client_urls_entry *entry = &urls->entries[i];
        if (entry->id == id && strcmp(entry->url, url) == 0) {
            return now_ms < entry->expires_ms ? entry->client_url : NULL;
        }
    }
    return NULL;
}

void client_urls_remember(struct client_urls *urls, raft_node_id id, const char *url, const char *client_url,
                          uint64_t now_ms) {
    struct client_urls_entry *place = &urls->entries[0];
    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
        struct client_urls_entry *entry = &urls->entries[i];
        if (entry->id == id) {
            place = entry;
            break;
        }
        if (entry->expires_ms < place->expires_ms) {
            place = entry;
        }
    }
    if (strlen(url) >= sizeof place->url || strlen(client_url) >= sizeof place->client_url) {
        return;
    }
    place->id = id;
    place->expires_ms = now_ms + CLIENT_URLS_KEPT_MS;
    memcpy(place->url, url, strlen(url) + 1);
    memcpy(place->client_url, client_url, strlen(client_url) + 1);
}

/* A scheme, and after it a host to begin with. */
static bool is_web_url(const char *text, size_t size) {
    const struct url url = url_split(text, size);
    return url_is_web(url) && url.authority.size > 0;
}

bool client_urls_read(struct json_span status, char out_client_url[MEMBERS_URL_SIZE]) {
    char text[MEMBERS_URL_SIZE];
    size_t size = json_member_text(status, "client_url", text, sizeof text);
    bool good = size < MEMBERS_URL_SIZE && text_is_visible(text, size) && is_web_url(text, size);
    while (good && text[size - 1] == '/') {
        size--;
    }
    if (good) {
        memcpy(out_client_url, text, size);
        out_client_url[size] = '\0';
    }
    return good;
}

bool client_urls_find_listed(const struct members_member *member, char out_client_url[MEMBERS_URL_SIZE]) {
    const char *urls = member != NULL ? member->profile.client_urls : "";
    snprintf(out_client_url, MEMBERS_URL_SIZE, "%.*s", (int)strcspn(urls, ","), urls);
    return out_client_url[0] != '\0';
}

const char *client_urls_choose(const char *cached, const struct members_member *member, char buffer[MEMBERS_URL_SIZE]) {
    return client_urls_find_listed(member, buffer) && (cached == NULL || url_is_downgrade(buffer, cached)) ? buffer
                                                                                                           : cached;
}
