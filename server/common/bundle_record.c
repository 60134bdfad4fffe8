#include "server/common/bundle_record.h"

#include "server/base/url.h"

#include <ctype.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define HOST_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789.:-"
#define SERIAL_LABEL    "serial "

enum { LINE_SIZE = 2 * BUNDLE_HOST_SIZE, DIGITS_MAX = 15 };

bool bundle_record_exists(void) {
    return access(BUNDLE_RECORD_MARKER, F_OK) == 0;
}

bool bundle_record_add_node(struct bundle_record *record, uint64_t id, const char *host) {
    const size_t size = strlen(host);
    const bool is_host = size > 0 && size < BUNDLE_HOST_SIZE && strspn(host, HOST_CHARACTERS) == size && host[0] != '-';
    if (!is_host || id == 0 || record->node_count == BUNDLE_NODES_MAX) {
        return false;
    }
    struct bundle_node *node = &record->nodes[record->node_count++];
    node->id = id;
    memcpy(node->host, host, size + 1);
    return true;
}

const char *bundle_record_find_host(const struct bundle_record *record, uint64_t id) {
    for (size_t i = 0; i < record->node_count; i++) {
        if (record->nodes[i].id == id) {
            return record->nodes[i].host;
        }
    }
    return NULL;
}

static FILE *open_file(const char *directory, const char *name) {
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", directory, name);
    return fopen(path, "re");
}

/* Returns the number that `text` begins with if white space follows it, or else 0. */
static uint64_t parse_number(const char *text) {
    const size_t digits = strspn(text, "0123456789");
    return digits <= DIGITS_MAX && isspace((unsigned char)text[digits]) && digits > 0 ? strtoull(text, NULL, 10) : 0;
}

static bool read_manifest(const char *directory, struct bundle_record *record, int64_t *out_installed_s) {
    FILE *file = open_file(directory, "manifest");
    if (file == NULL) {
        return false;
    }
    char line[LINE_SIZE];
    while (record->serial == 0 && fgets(line, sizeof line, file) != NULL) {
        if (strncmp(line, SERIAL_LABEL, strlen(SERIAL_LABEL)) == 0) {
            record->serial = parse_number(line + strlen(SERIAL_LABEL));
        }
    }
    struct stat status;
    *out_installed_s = fstat(fileno(file), &status) == 0 ? status.st_mtime : 0;
    fclose(file);
    return record->serial != 0;
}

/* Adds the node of a line "ID HOST:PORT". Returns false if the line is invalid. */
static bool parse_node(const char *line, struct bundle_record *record) {
    const char *address = line + strcspn(line, " ");
    address += strspn(address, " ");
    char host[BUNDLE_HOST_SIZE];
    return url_copy_host(url_split_authority(address, strcspn(address, "\n")).host, host, sizeof host) &&
           bundle_record_add_node(record, parse_number(line), host);
}

static bool read_nodes(const char *directory, struct bundle_record *record) {
    FILE *file = open_file(directory, "nodes");
    if (file == NULL) {
        return false;
    }
    char line[LINE_SIZE];
    bool is_valid = true;
    while (is_valid && fgets(line, sizeof line, file) != NULL) {
        is_valid = parse_node(line, record);
    }
    fclose(file);
    return is_valid && record->node_count > 0;
}

bool bundle_record_read(const char *directory, struct bundle_record *out_record, int64_t *out_installed_s) {
    *out_record = (struct bundle_record){0};
    if (read_manifest(directory, out_record, out_installed_s) && read_nodes(directory, out_record)) {
        return true;
    }
    *out_record = (struct bundle_record){0};
    return false;
}
