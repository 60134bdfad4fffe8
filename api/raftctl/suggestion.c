#include "api/raftctl/suggestion.h"

#include <ctype.h>
#include <stdbool.h>
#include <string.h>

enum { WORD_MAX = 24 };

struct synonym {
    const char *foreign;
    const char *ours;
};

static const struct synonym command_synonyms[] = {
    {"set", "put"},
    {"write", "put"},
    {"read", "get"},
    {"cat", "get"},
    {"delete", "del"},
    {"rm", "del"},
    {"remove", "del"},
    {"list", "ls"},
    {"keys", "ls"},
    {"dump", "export"},
    {"load", "import"},
    {"txn", "propose"},
    {"endpoint", "status"},
    {"health", "doctor"},
    {"lease", "put --ttl"},
    {"move-leader", "transfer"},
    {"backup", "snapshot save"},
    {"restore", "snapshot restore"},
    {"help", "--help"},
    {"version", "--version"},
    {"kv", "put', 'get', 'del' or 'ls"},
    {NULL, NULL},
};

static const struct synonym option_synonyms[] = {
    {"recurse", "prefix"},
    {"recursive", "prefix"},
    {"r", "prefix"},
    {"cas", "if-match"},
    {"modify-index", "if-match"},
    {"lease", "ttl"},
    {"write-out", "output"},
    {"w", "output"},
    {"o", "output"},
    {"f", "file"},
    {"cacert", "tls-ca"},
    {"cert", "tls-cert"},
    {"print-value-only", "raw"},
    {"http-addr", "endpoints"},
    {NULL, NULL},
};

static size_t min_size(size_t left, size_t right) {
    return left < right ? left : right;
}

/* Returns the number of insertions, deletions, replacements and swaps of neighbours that turn `word` into `name`. */
static size_t count_edits(const char *word, size_t word_size, const char *name, size_t name_size) {
    size_t edits[WORD_MAX + 1][WORD_MAX + 1];
    for (size_t i = 0; i <= word_size; i++) {
        for (size_t j = 0; j <= name_size; j++) {
            if (i == 0 || j == 0) {
                edits[i][j] = i + j;
                continue;
            }
            bool is_same = tolower((unsigned char)word[i - 1]) == name[j - 1];
            edits[i][j] = min_size(edits[i - 1][j - 1] + !is_same, min_size(edits[i - 1][j], edits[i][j - 1]) + 1);
            if (i > 1 && j > 1 && word[i - 1] == name[j - 2] && word[i - 2] == name[j - 1]) {
                edits[i][j] = min_size(edits[i][j], edits[i - 2][j - 2] + 1);
            }
        }
    }
    return edits[word_size][name_size];
}

static const char *find_nearest(const char *word, size_t size, const char *const *names, size_t count) {
    const char *nearest = NULL;
    size_t fewest = size <= 4 ? 2 : 3;
    for (size_t i = 0; size > 1 && size <= WORD_MAX && i < count; i++) {
        bool is_abbreviation = size >= 3 && strncmp(word, names[i], size) == 0;
        size_t edits = count_edits(word, size, names[i], strnlen(names[i], WORD_MAX));
        edits = is_abbreviation ? min_size(edits, 1) : edits;
        if (edits < fewest) {
            nearest = names[i];
            fewest = edits;
        }
    }
    return nearest;
}

static const char *find_synonym(const char *word, size_t size, const struct synonym *synonyms) {
    while (synonyms->foreign != NULL && (strlen(synonyms->foreign) != size || memcmp(word, synonyms->foreign, size) != 0)) {
        synonyms++;
    }
    return synonyms->ours;
}

const char *suggestion_for_command(const char *word, const char *const *names, size_t count) {
    const char *synonym = find_synonym(word, strlen(word), command_synonyms);
    return synonym != NULL ? synonym : find_nearest(word, strlen(word), names, count);
}

const char *suggestion_for_option(const char *word, const char *const *names, size_t count) {
    word += strspn(word, "-");
    size_t size = strcspn(word, "=");
    const char *synonym = find_synonym(word, size, option_synonyms);
    for (size_t i = 0; synonym != NULL && i < count; i++) {
        if (strcmp(synonym, names[i]) == 0) {
            return synonym;
        }
    }
    return find_nearest(word, size, names, count);
}
