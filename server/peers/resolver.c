#include "server/peers/resolver.h"

#include "server/access/certificate_identity.h"
#include "server/base/fnv.h"
#include "server/base/memory.h"
#include "server/base/now.h"
#include "server/base/text.h"
#include "server/common/detached.h"

#include <arpa/inet.h>
#include <assert.h>
#include <inttypes.h>
#include <netdb.h>
#include <stdlib.h>
#include <strings.h>

/* A lookup may outlive the resolver, so it shares no memory with it. */
struct resolver_lookup {
    struct detached *thread;
    char host[MEMBERS_URL_SIZE];
    struct resolver_addresses addresses;
    int error;
    uint64_t duration_ms;
};

/* -- Sets of addresses -- */

static void add_text(struct resolver_addresses *addresses, const char *text, size_t length) {
    /* One pass is nearly linear in the last digit, so the sum for .1 and .4 could equal that for .2 and .3. */
    addresses->hash += fnv_add(fnv_add(FNV_BASIS, text, length), text, length);
    const size_t size = strlen(addresses->list);
    if (!text_append(addresses->list, sizeof addresses->list, "%s%.*s", size > 0 ? "," : "", (int)length, text)) {
        addresses->list[size] = '\0';
    }
}

/* Returns the next address in a list, or the list's end. */
static const char *skip_address(const char *address) {
    const char *end = address + strcspn(address, ",");
    return *end == ',' ? end + 1 : end;
}

static bool has_address(const struct resolver_addresses *addresses, const char *address) {
    const size_t length = strcspn(address, ",");
    for (const char *at = addresses->list; *at != '\0'; at = skip_address(at)) {
        if (strcspn(at, ",") == length && memcmp(at, address, length) == 0) {
            return true;
        }
    }
    return false;
}

static bool is_subset(const struct resolver_addresses *part, const struct resolver_addresses *whole) {
    const char *at = part->list;
    while (*at != '\0' && has_address(whole, at)) {
        at = skip_address(at);
    }
    return *at == '\0';
}

/* -- The lookup's thread -- */

static void add_address(struct resolver_addresses *addresses, const struct addrinfo *found) {
    char text[INET6_ADDRSTRLEN];
    if (found->ai_family == AF_INET6) {
        const struct sockaddr_in6 *address = (const void *)found->ai_addr;
        inet_ntop(AF_INET6, &address->sin6_addr, text, sizeof text);
        addresses->scope = addresses->scope != 0 ? addresses->scope : address->sin6_scope_id;
    } else {
        const struct sockaddr_in *address = (const void *)found->ai_addr;
        inet_ntop(AF_INET, &address->sin_addr, text, sizeof text);
    }
    add_text(addresses, text, strlen(text));
}

static void run_lookup(void *context) {
    struct resolver_lookup *lookup = context;
    const struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    struct addrinfo *list = NULL;
    const uint64_t started_us = now_us(CLOCK_MONOTONIC);
    lookup->error = getaddrinfo(lookup->host, NULL, &hints, &list);
    lookup->duration_ms = (now_us(CLOCK_MONOTONIC) - started_us) / 1000;
    if (lookup->error != 0) {
        return;
    }
    for (const struct addrinfo *found = list; found != NULL; found = found->ai_next) {
        add_address(&lookup->addresses, found);
    }
    freeaddrinfo(list);
}

/* -- The addresses in use -- */

static void use_addresses(struct resolver *resolver, struct resolver_name *name,
                          const struct resolver_addresses *addresses) {
    const bool is_change = addresses->hash != name->addresses.hash;
    if (is_change && name->fallback.hash == 0) {
        name->fallback = name->addresses;
        name->fallback_until_ms = name->started_ms + RESOLVER_FALLBACK_MS;
    }
    name->addresses = *addresses;
    if (is_change) {
        resolver->on_change(resolver->context, name->host);
    }
}

static void store_result(struct resolver *resolver, struct resolver_name *name, const struct resolver_addresses *found) {
    name->newest = *found;
    if (name->fallback.hash != 0 && name->started_ms >= name->fallback_until_ms) {
        use_addresses(resolver, name, &name->newest);
        name->fallback = (struct resolver_addresses){0};
    }
    if (found->hash == name->addresses.hash || name->started_ms >= name->kept_until_ms) {
        use_addresses(resolver, name, found);
    }
}

void resolver_record_outcome(struct resolver *resolver, struct resolver_name *name, uint64_t hash,
                             enum resolver_outcome outcome, uint64_t sent_ms, uint64_t now_ms) {
    /* Members can share a name. The response of one outweighs the failure of another, in either order. */
    if (outcome == RESOLVER_FAILED && now_ms < name->responded_ms + RESOLVER_GRACE_MS) {
        return;
    }
    if (outcome == RESOLVER_RESPONDED && hash != 0 && hash == name->fallback.hash) {
        use_addresses(resolver, name, &name->fallback);
    }
    if (hash != name->addresses.hash || (outcome != RESOLVER_RESPONDED && name->responded_ms > sent_ms)) {
        return;
    }
    name->responded_ms = outcome == RESOLVER_RESPONDED ? now_ms : 0;
    const struct resolver_addresses *other = hash != name->newest.hash ? &name->newest : &name->fallback;
    if (outcome != RESOLVER_RESPONDED && other->hash != 0) {
        use_addresses(resolver, name, other);
    }
    /* The next owner of an address that the member has left must not receive the peer token. */
    if (outcome == RESOLVER_RESPONDED || (outcome == RESOLVER_ABSENT && hash == name->fallback.hash)) {
        name->fallback = (struct resolver_addresses){0};
    }
    /* The next lookup must not replace the fallback before a message has tried it. */
    const bool is_kept = outcome == RESOLVER_RESPONDED || name->addresses.hash != name->newest.hash;
    name->kept_until_ms = is_kept ? now_ms + RESOLVER_KEPT_MS : 0;
}

/* -- Trials -- */

bool resolver_begin_trial(struct resolver_name *name, size_t member_count) {
    struct resolver_trial *trial = &name->trial;
    if (trial->pending > 0 || is_subset(&name->addresses, &name->newest)) {
        return false;
    }
    size_t count = 1;
    for (const char *at = skip_address(name->newest.list); *at != '\0'; at = skip_address(at)) {
        count++;
    }
    const char *address = name->newest.list;
    for (size_t i = 0; i < trial->count % count; i++) {
        address = skip_address(address);
    }
    *trial =
        (struct resolver_trial){.address.scope = name->newest.scope, .pending = member_count, .count = trial->count + 1};
    add_text(&trial->address, address, strcspn(address, ","));
    return true;
}

void resolver_record_trial(struct resolver *resolver, struct resolver_name *name, bool has_responded, uint64_t now_ms) {
    struct resolver_trial *trial = &name->trial;
    assert(trial->pending > 0);
    trial->pending--;
    trial->has_failed |= !has_responded;
    if (trial->pending == 0 && !trial->has_failed && is_subset(&trial->address, &name->newest)) {
        use_addresses(resolver, name, &trial->address);
        /* This drops the fallback, so that a late response from the old address does not undo the change. */
        resolver_record_outcome(resolver, name, trial->address.hash, RESOLVER_RESPONDED, now_ms, now_ms);
    }
}

/* -- Lookups -- */

static void start_lookup(struct resolver *resolver, struct resolver_name *name, uint64_t now_ms) {
    struct resolver_lookup *lookup = memory_zalloc(sizeof *lookup);
    memcpy(lookup->host, name->host, sizeof lookup->host);
    name->started_ms = now_ms;
    struct detached *thread = detached_begin(&(struct detached_work){
        .context = lookup, .run = run_lookup, .release = free, .wake = resolver->wake, .wake_context = resolver->context});
    if (thread == NULL) {
        name->error = EAI_MEMORY;
        return;
    }
    lookup->thread = thread;
    name->lookup = lookup;
    resolver->lookup_count++;
}

static void release_lookup(struct resolver *resolver, struct resolver_name *name) {
    detached_leave(name->lookup->thread);
    name->lookup = NULL;
    resolver->lookup_count--;
}

void resolver_collect(struct resolver *resolver) {
    for (struct resolver_name *name = resolver->names; name != NULL && resolver->lookup_count > 0; name = name->next) {
        const struct resolver_lookup *lookup = name->lookup;
        if (lookup == NULL || !detached_wait(lookup->thread, 0)) {
            continue;
        }
        name->error = lookup->error;
        name->duration_ms = lookup->duration_ms;
        if (lookup->error == 0) {
            store_result(resolver, name, &lookup->addresses);
        }
        release_lookup(resolver, name);
    }
}

/* -- Names -- */

/* Returns false for the hosts that libcurl resolves by itself: IP addresses, and localhost with its subdomains. */
static bool needs_lookup(const char *host) {
    struct in_addr address;
    const char *dot = strrchr(host, '.');
    return strchr(host, ':') == NULL && inet_pton(AF_INET, host, &address) != 1 &&
           strcasecmp(dot != NULL ? dot + 1 : host, "localhost") != 0;
}

static struct resolver_name *find_host(const struct resolver *resolver, const char *host) {
    struct resolver_name *name = resolver->names;
    while (name != NULL && strcmp(name->host, host) != 0) {
        name = name->next;
    }
    return name;
}

struct resolver_name *resolver_find(const struct resolver *resolver, const char *url) {
    if (resolver->names == NULL) {
        return NULL;
    }
    char host[MEMBERS_URL_SIZE];
    certificate_read_host(url, host, sizeof host);
    return find_host(resolver, host);
}

static void evict_unused(struct resolver *resolver, uint64_t now_ms) {
    for (struct resolver_name **link = &resolver->names; *link != NULL;) {
        struct resolver_name *name = *link;
        if (name->lookup == NULL && name->trial.pending == 0 && now_ms - name->used_ms >= RESOLVER_UNUSED_MS) {
            *link = name->next;
            free(name);
        } else {
            link = &name->next;
        }
    }
}

static struct resolver_name *refresh_name(struct resolver *resolver, const char *url, uint64_t interval_ms,
                                          uint64_t now_ms) {
    char host[MEMBERS_URL_SIZE];
    certificate_read_host(url, host, sizeof host);
    if (!needs_lookup(host)) {
        return NULL;
    }
    struct resolver_name *name = find_host(resolver, host);
    if (name == NULL) {
        evict_unused(resolver, now_ms);
        name = memory_zalloc(sizeof *name);
        memcpy(name->host, host, strlen(host) + 1);
        name->next = resolver->names;
        resolver->names = name;
    }
    name->used_ms = now_ms;
    const bool is_due = now_ms - name->started_ms >= (name->error != 0 ? RESOLVER_REFRESH_MS : interval_ms);
    if (name->lookup == NULL && (is_due || name->addresses.list[0] == '\0')) {
        start_lookup(resolver, name, now_ms);
    }
    return name;
}

const struct resolver_name *resolver_use(struct resolver *resolver, const char *url, uint64_t now_ms) {
    return refresh_name(resolver, url, RESOLVER_REFRESH_MS, now_ms);
}

void resolver_prefetch(struct resolver *resolver, const char *url, uint64_t now_ms) {
    refresh_name(resolver, url, RESOLVER_PREFETCH_MS, now_ms);
}

void resolver_clear(struct resolver *resolver) {
    while (resolver->names != NULL) {
        struct resolver_name *name = resolver->names;
        resolver->names = name->next;
        if (name->lookup != NULL) {
            release_lookup(resolver, name);
        }
        free(name);
    }
}

/* -- Failures -- */

void resolver_note_unreachable(struct resolver_name *name) {
    /* If another source follows DNS in nsswitch.conf, a timeout of the name servers can end as EAI_NONAME, too. */
    if (name->error == EAI_NONAME && name->duration_ms < RESOLVER_SLOW_MS) {
        name->addresses = name->newest = name->fallback = (struct resolver_addresses){0};
        name->kept_until_ms = 0;
    }
}

bool resolver_format_problem(const struct resolver_name *name, uint64_t now_ms, char out_text[RESOLVER_PROBLEM_SIZE]) {
    out_text[0] = '\0';
    if (name->error != 0) {
        snprintf(out_text, RESOLVER_PROBLEM_SIZE, "failed: %s", gai_strerror(name->error));
    } else if (name->duration_ms >= RESOLVER_SLOW_MS) {
        snprintf(out_text, RESOLVER_PROBLEM_SIZE, "took %" PRIu64 " s", name->duration_ms / 1000);
    } else if (name->lookup != NULL && now_ms - name->started_ms >= RESOLVER_SLOW_MS) {
        snprintf(out_text, RESOLVER_PROBLEM_SIZE, "has no result after %" PRIu64 " s", (now_ms - name->started_ms) / 1000);
    }
    return out_text[0] != '\0';
}
