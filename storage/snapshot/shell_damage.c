#include "storage/snapshot/shell_damage.h"

#include "server/base/memory.h"
#include "storage/snapshot/snapshot_format.h"
#include "storage/snapshot/snapshot_medium.h"

#include <stdlib.h>
#include <string.h>

enum { SAMPLE_BYTES = 1 << 20, END_BYTES = 8, SQLITE_PAGE_MIN = 512 };

#define DAMAGE(cause)               "seems damaged by a shell: " cause ". Write it directly to a file, as `snapshot save FILE` does"
#define FIND(bytes, size, literal)  ((const char *)memmem(bytes, size, literal, sizeof(literal) - 1))
#define STARTS_WITH(bytes, literal) (memcmp(bytes, literal, sizeof(literal) - 1) == 0)

/* Returns true if the bytes are text that ends with a line feed. */
static bool is_lines(const char *bytes, size_t size) {
    return size > 0 && memchr(bytes, 0, size) == NULL && bytes[size - 1] == '\n';
}

/* Returns true if there is a line feed, and a carriage return precedes each. */
static bool has_only_crlf(const char *bytes, size_t size) {
    for (size_t i = 1; i < size; i++) {
        if (bytes[i] == '\n' && bytes[i - 1] != '\r') {
            return false;
        }
    }
    return memchr(bytes, '\n', size) != NULL;
}

/* `start` has at least SNAPSHOT_FORMAT_HEAD bytes. */
static const char *explain(const char *start, size_t size, const char end[END_BYTES]) {
    const bool is_binary = FIND(start, size, "\0\0\0\0") != NULL;
    const char *backup = FIND(start, size, "raftsnap");
    const char *page = FIND(start, size, "\0\0\0\0\0\0\0\0\4\0\0\0\0\0\0\0"); /* The header of bbolt's first page. */
    backup = backup == NULL || (page != NULL && page < backup) ? page : backup;
    const char *database = FIND(start, backup != NULL ? (size_t)(backup - start) : size, "SQLite format 3");
    backup = database != NULL ? database : backup;
    if (!is_binary) {
        const bool has_magic = backup == start || STARTS_WITH(start, "\4\xed\xda\x0c\xed"); /* bbolt's, without zeros. */
        return has_magic ? DAMAGE("its zero bytes are missing, as after $(...)") : NULL;
    }
    if (STARTS_WITH(start, "\xff\xfe") || STARTS_WITH(start, "\xef\xbb\xbf") || /* Byte order marks, and U+FFFD. */
        (backup == start && FIND(start, SNAPSHOT_FORMAT_HEAD, "\xef\xbf\xbd") != NULL)) {
        return DAMAGE("it was converted to text, as by PowerShell's > or |");
    }
    if (backup == start && has_only_crlf(start, size)) {
        return DAMAGE("its line ends were converted, as by PowerShell, docker exec -t or ssh -t");
    }
    const bool has_text =
        backup == start ? is_lines(end, END_BYTES) : backup != NULL && is_lines(start, (size_t)(backup - start));
    return has_text ? DAMAGE("text precedes or follows it, as from 2>&1 or a login script") : NULL;
}

const char *shell_damage_explain(const char *path, const char *fallback) {
    struct snapshot_blob *file = snapshot_files_open_path(path);
    if (file == NULL) {
        return fallback;
    }
    const size_t size = file->size < SAMPLE_BYTES ? (size_t)file->size : SAMPLE_BYTES;
    char *start = memory_zalloc(SAMPLE_BYTES);
    char end[END_BYTES];
    const bool is_read = size >= SNAPSHOT_FORMAT_HEAD && file->operations->read(file, 0, start, size) &&
                         file->operations->read(file, file->size - sizeof end, end, sizeof end);
    /* A database may contain and end with any text, so only its size shows that bytes were added. */
    const bool has_whole_pages = STARTS_WITH(start, "SQLite format 3\0") && file->size % SQLITE_PAGE_MIN == 0;
    const char *cause = is_read && !has_whole_pages ? explain(start, size, end) : NULL;
    free(start);
    file->operations->close_blob(file);
    return cause != NULL ? cause : fallback;
}
