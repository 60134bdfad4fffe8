#include "api/grpc/status_text.h"

size_t grpc_status_text_encode(const char *text, char out[GRPC_STATUS_TEXT_SIZE]) {
    static const char digits[] = "0123456789ABCDEF";
    size_t size = 0;
    for (; *text != '\0' && size + 3 <= GRPC_STATUS_TEXT_SIZE; text++) {
        unsigned char byte = (unsigned char)*text;
        if (byte >= ' ' && byte <= '~' && byte != '%') {
            out[size++] = *text;
        } else {
            out[size++] = '%';
            out[size++] = digits[byte >> 4];
            out[size++] = digits[byte & 15];
        }
    }
    return size;
}
