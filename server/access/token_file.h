/* The --token-file of a client: a file that holds only a token, or for the doctor also a node's token file (tokens.h). */
#ifndef RAFTD_TOKEN_FILE_H
#define RAFTD_TOKEN_FILE_H

#include "server/access/tokens.h"

enum token_file_result {
    TOKEN_FILE_READ,
    TOKEN_FILE_INVALID, /* The file has several words, but is no valid file of a node. */
    TOKEN_FILE_UNREADABLE
};

/* Copies the first word of the file to `out_token`, which has `size` bytes. If `may_be_of_node` and the file is a node's,
 * copies instead its least privileged token that may read all keys, or "": any process that listens at the URL sees it.
 * A first word with a colon may begin NAME:PASSWORD, so it extends to the end of its line.
 * Sets a message unless it returns TOKEN_FILE_READ. Reads the file once, so it may be a pipe. */
enum token_file_result token_file_read(const char *path, bool may_be_of_node, char *out_token, size_t size,
                                       struct tokens_message *out_message);

#endif
