#include "server/access/token_slips.h"

#include "server/access/token_warnings.h"
#include "server/base/text.h"

enum {
    SECRET_SIZE_MIN = TOKEN_WARNING_SHORT_BELOW,
    CHANGES_MIN = 3,          /* Changes of class that make a word random. */
    CHANGES_MIN_SEPARATED = 5 /* The same for a word with separators, as names such as k8s-prod-eu1 have. */
};

enum byte_class { CLASS_OTHER, CLASS_DIGIT, CLASS_LOWER, CLASS_UPPER };

static enum byte_class classify_byte(char byte) {
    if (byte >= '0' && byte <= '9') {
        return CLASS_DIGIT;
    }
    if (byte >= 'a' && byte <= 'z') {
        return CLASS_LOWER;
    }
    return byte >= 'A' && byte <= 'Z' ? CLASS_UPPER : CLASS_OTHER;
}

/* Returns true if the text begins as "Shop" does. */
static bool begins_with_capitalized_word(const char *text, size_t size) {
    return size >= 3 && classify_byte(text[0]) == CLASS_UPPER && classify_byte(text[1]) == CLASS_LOWER &&
           classify_byte(text[2]) == CLASS_LOWER;
}

/* Returns how often digits, lower case and upper case alternate, except in CamelCase. */
static size_t count_class_changes(const char *word, size_t size) {
    size_t count = 0;
    for (size_t i = 1; i < size; i++) {
        const enum byte_class left = classify_byte(word[i - 1]);
        const enum byte_class right = classify_byte(word[i]);
        const bool is_camel_case = begins_with_capitalized_word(word + i - 1, size - i + 1) ||
                                   (left == CLASS_LOWER && begins_with_capitalized_word(word + i, size - i));
        count += left != right && left != CLASS_OTHER && right != CLASS_OTHER && !is_camel_case;
    }
    return count;
}

bool token_slips_is_random(const char *word, size_t size) {
    size_t hex_digits = 0;
    bool has_separator = false;
    for (size_t i = 0; i < size; i++) {
        hex_digits = text_hex_digit(word[i]) >= 0 ? hex_digits + 1 : 0;
        if (hex_digits == SECRET_SIZE_MIN) {
            return true;
        }
        has_separator = has_separator || classify_byte(word[i]) == CLASS_OTHER;
    }
    return size >= SECRET_SIZE_MIN &&
           count_class_changes(word, size) >= (has_separator ? CHANGES_MIN_SEPARATED : CHANGES_MIN);
}

/* Returns true if the text is a role, or begins as a list of prefixes or operations does. */
static bool is_role(const char *text, size_t size) {
    static const char *const roles[] = {"read", "write", "admin", "peer", "read:", "write:", "command:", "query:"};
    for (size_t i = 0; i < sizeof roles / sizeof *roles; i++) {
        const size_t role_size = strlen(roles[i]);
        const bool is_list = roles[i][role_size - 1] == ':';
        if (text_equals(text, is_list && size > role_size ? role_size : size, roles[i])) {
            return true;
        }
    }
    return false;
}

bool token_slips_joins_lines(const char *word, size_t size, size_t next_size) {
    for (size_t i = 1; i < size; i++) {
        if (classify_byte(word[i - 1]) != CLASS_OTHER && (text_equals(word + i, size - i, "certificate") ||
                                                          (next_size >= SECRET_SIZE_MIN && is_role(word + i, size - i)))) {
            return true;
        }
    }
    return false;
}
