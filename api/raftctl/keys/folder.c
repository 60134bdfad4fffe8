#include "api/raftctl/keys/folder.h"

#include "server/base/memory.h"
#include "server/base/text_encoding.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

constexpr size_t READ_BYTES_MIN = 4096;
constexpr size_t CAUSE_SIZE = 256;
/* A file that has become a FIFO or a link since it was listed must neither block nor be followed. */
constexpr int OPEN_FLAGS = O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK | O_NOFOLLOW;

struct walk {
    const struct folder_reader *reader;
    char *root;              /* Owned. The absolute path of the folder, without links. */
    struct json_writer name; /* The relative path of the current file or folder. */
    struct entry_bytes content;
    bool is_in_link; /* A link has led to the current folder, or to one above it. */
};

/* Reports an error of the current file. Returns false. */
[[gnu::format(printf, 3, 4)]] static bool fail_at(const struct walk *walk, uint64_t line, const char *format, ...) {
    char cause[CAUSE_SIZE];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(cause, sizeof cause, format, arguments);
    va_end(arguments);
    walk->reader->on_error(walk->reader->context, (struct json_span){walk->name.data, walk->name.size}, line, cause);
    return false;
}

static bool fail_to_read(const struct walk *walk) {
    return fail_at(walk, 0, "it cannot be read: %s", strerror(errno));
}

/* -- Files -- */

/* A regular file yields less than a page only at its end, which saves a small file the second read. */
static bool read_content(struct walk *walk, int file, struct json_span *out_content) {
    struct entry_bytes *content = &walk->content;
    size_t size = 0;
    ssize_t count;
    do {
        content->data = memory_grow(content->data, &content->capacity, size + READ_BYTES_MIN, 1);
        count = read(file, content->data + size, content->capacity - size);
        if (count < 0) {
            return fail_to_read(walk);
        }
        size += (size_t)count;
        if (size > walk->reader->file_max) {
            return fail_at(walk, 0, "the file is too large for a value (--max-command-bytes), with sync as with import");
        }
    } while (count > 0 && size >= READ_BYTES_MIN);
    *out_content = (struct json_span){content->data, size};
    return true;
}

/* The error quotes nothing of the file, which may be a secret. */
static bool parse_json(const struct walk *walk, struct entry *entry) {
    const size_t mark = text_encoding_bom_size(entry->value.data, entry->value.size);
    const struct json_span text = {entry->value.data + mark, entry->value.size - mark};
    struct json_span value;
    size_t offset;
    if (json_scan(text.data, text.size, &value, &offset)) {
        entry->is_json = !walk->reader->wants_bytes;
        entry->is_text = !entry->is_json;
        entry->value = entry->is_json ? value : text;
        return true;
    }
    uint64_t line = 1;
    size_t line_begin = 0;
    for (size_t at = 0; at < offset; at++) {
        line += text.data[at] == '\n';
        line_begin = text.data[at] == '\n' ? at + 1 : line_begin;
    }
    if (offset == text.size) {
        return fail_at(walk, line, "invalid JSON: the file ends too early");
    }
    return fail_at(walk, line,
                   "invalid JSON at byte %zu of the line%s; a .json file is one value in UTF-8, without comments",
                   offset - line_begin + 1, json_reason(text.data, text.size, offset));
}

static bool read_file(struct walk *walk, int file) {
    static const char extension[] = ".json";
    constexpr size_t extension_size = sizeof extension - 1;
    struct entry entry = {.key = {walk->name.data, walk->name.size}, .is_text = true};
    const bool is_json = entry.key.size > extension_size &&
                         memcmp(entry.key.data + entry.key.size - extension_size, extension, extension_size) == 0;
    return read_content(walk, file, &entry.value) && (!is_json || parse_json(walk, &entry)) &&
           walk->reader->on_entry(walk->reader->context, &entry);
}

/* -- Links -- */

static bool read_item(struct walk *walk, int parent, const char *name, unsigned type);

/* Returns nullptr, or the reason why a link must not lead to the absolute path `target`. Names that begin with two dots are
 * allowed, because Kubernetes links the files of a volume through "..data". */
static const char *check_link_target(const struct walk *walk, const char *target) {
    const size_t size = strcmp(walk->root, "/") == 0 ? 0 : strlen(walk->root);
    if (strncmp(target, walk->root, size) != 0 || (target[size] != '/' && target[size] != '\0')) {
        return "the link leads out of the folder; replace it with a copy";
    }
    for (const char *at = target + size; (at = strstr(at, "/.")) != nullptr; at++) {
        if (at[2] != '.') {
            return "the link leads to a name that begins with a dot; replace it with a copy";
        }
    }
    return nullptr;
}

static bool follow_link(struct walk *walk) {
    char *link = nullptr;
    if (asprintf(&link, "%s/%.*s", walk->root, (int)walk->name.size, walk->name.data) < 0) {
        return fail_to_read(walk);
    }
    char *target = realpath(link, nullptr);
    struct stat status;
    const char *cause = nullptr;
    bool is_read;
    if (target == nullptr || stat(target, &status) != 0) {
        is_read = fail_at(walk, 0, "the link cannot be followed: %s", strerror(errno));
    } else if ((cause = check_link_target(walk, target)) != nullptr) {
        is_read = fail_at(walk, 0, "%s", cause);
    } else if (walk->is_in_link && S_ISDIR(status.st_mode)) { /* A few such links could also multiply the files. */
        is_read = fail_at(walk, 0, "a linked folder has another link to a folder, which may be a loop");
    } else {
        const bool was_in_link = walk->is_in_link;
        walk->is_in_link = true;
        is_read = read_item(walk, AT_FDCWD, target, IFTODT(status.st_mode));
        walk->is_in_link = was_in_link;
    }
    free(target);
    free(link);
    return is_read;
}

/* -- Folders -- */

static int is_visible(const struct dirent *item) {
    return item->d_name[0] != '.';
}

static int compare_names(const struct dirent **left, const struct dirent **right) {
    return strcmp((*left)->d_name, (*right)->d_name);
}

static bool read_folder(struct walk *walk, int folder) {
    struct dirent **items;
    const int count = scandirat(folder, ".", &items, is_visible, compare_names);
    if (count < 0) {
        return fail_to_read(walk);
    }
    const size_t size = walk->name.size;
    bool is_read = true;
    for (int i = 0; i < count; i++) {
        json_write_raw(&walk->name, size > 0 ? "/" : "");
        json_write_raw(&walk->name, items[i]->d_name);
        is_read = is_read && read_item(walk, folder, items[i]->d_name, items[i]->d_type);
        walk->name.size = size;
        free(items[i]);
    }
    free((void *)items);
    return is_read;
}

/* Reads the file, folder or link `name` in `parent`. `type` is a d_type, which saves a system call for each file. */
static bool read_item(struct walk *walk, int parent, const char *name, unsigned type) {
    if (type == DT_UNKNOWN) {
        struct stat status;
        if (fstatat(parent, name, &status, AT_SYMLINK_NOFOLLOW) != 0) {
            return fail_to_read(walk);
        }
        type = IFTODT(status.st_mode);
    }
    if (type == DT_LNK) {
        return follow_link(walk);
    }
    if (type != DT_REG && type != DT_DIR) {
        return fail_at(walk, 0, "it is a pipe, a socket or a device, not a file; move it out of the folder");
    }
    const int file = openat(parent, name, OPEN_FLAGS);
    if (file < 0) {
        return fail_to_read(walk);
    }
    const bool is_read = type == DT_DIR ? read_folder(walk, file) : read_file(walk, file);
    (void)close(file);
    return is_read;
}

bool folder_read(const struct folder_reader *reader, const char *path) {
    struct walk walk = {.reader = reader, .root = realpath(path, nullptr)};
    const bool is_read = walk.root != nullptr ? read_item(&walk, AT_FDCWD, walk.root, DT_DIR) : fail_to_read(&walk);
    free(walk.root);
    free(walk.content.data);
    json_writer_discard(&walk.name);
    return is_read;
}
