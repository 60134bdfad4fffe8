#include "server/replies/response_json.h"

#include <string.h>

/* From there on a double no longer has every whole number. */
#define NUMBER_END 9007199254740992.0

cJSON *replied_read(const char *body, size_t size) {
    const char *end = NULL;
    cJSON *value = cJSON_ParseWithLengthOpts(body, size, &end, false);
    while (value != NULL && end < body + size && strchr(" \t\r\n", *end) != NULL && *end != '\0') {
        end++;
    }
    if (value != NULL && (!cJSON_IsObject(value) || end != body + size)) {
        cJSON_Delete(value);
        value = NULL;
    }
    return value;
}

bool replied_number(const cJSON *object, const char *name, uint64_t *out_number) {
    const cJSON *member = cJSON_GetObjectItemCaseSensitive(object, name);
    if (!cJSON_IsNumber(member) || !(member->valuedouble >= 0 && member->valuedouble < NUMBER_END)) {
        return false;
    }
    uint64_t number = (uint64_t)member->valuedouble;
    if ((double)number < member->valuedouble) { /* A fraction. */
        return false;
    }
    *out_number = number;
    return true;
}

bool replied_true(const cJSON *object, const char *name) {
    return cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(object, name));
}

const char *replied_text(const cJSON *object, const char *name) {
    const char *text = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(object, name));
    return text != NULL ? text : "";
}

const cJSON *replied_object(const cJSON *object, const char *name) {
    const cJSON *member = cJSON_GetObjectItemCaseSensitive(object, name);
    return cJSON_IsObject(member) ? member : NULL;
}

const cJSON *replied_array(const cJSON *object, const char *name) {
    const cJSON *member = cJSON_GetObjectItemCaseSensitive(object, name);
    return cJSON_IsArray(member) ? member : NULL;
}

void replied_print(const char *text, FILE *out) {
    for (const unsigned char *at = (const unsigned char *)text; *at != '\0'; at++) {
        bool second_set = at[0] == 0xC2 && at[1] >= 0x80 && at[1] < 0xA0; /* U+0080 to U+009F, as UTF-8. */
        at += second_set ? 1 : 0;
        fputc(second_set || *at < ' ' || *at == 0x7F ? ' ' : *at, out);
    }
}
