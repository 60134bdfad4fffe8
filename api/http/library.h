/* The code that relies on more than microhttpd.h promises. README.md lists each assumption with its test. */
#ifndef RAFTD_API_LIBRARY_H
#define RAFTD_API_LIBRARY_H

#include "api/http/connections.h"

/* Logs a warning if the assumptions were not tested with the loaded version. */
void library_check_version(const struct diagnostics *diagnostics);
/* Returns true from version 1.0 on. */
bool library_is_version_1(void);

/* Empties the query of a target in the library's buffer. The library would store each parameter in its pool, and respond
 * with 414 if there are many. */
void library_drop_query(const char *target);
/* Fills in the request's head. `method` and `version` are the library's own pointers. Returns false if a NUL has truncated
 * the target. */
bool library_read_head(struct request *request, const char *method, const char *version);

/* Counts the requests that the library rejects for the size of their header or for their HTTP version, which it reports
 * only in its log. `context` is a `struct api`. */
void library_on_log(void *context, const char *format, va_list arguments);

/* Writes a small response directly to the socket, and closes the sending side. The library accepts no response in the
 * middle of a body. Frees the response's body. */
void library_write_past(const struct connection *connection, const struct answer *answer, const struct fields *fields);

#endif
