/* Parses the files of keys that are JSON. Each function reads the rest of the source, one entry at a time, and returns
 * false after an error. Comments may stand between any two tokens, and a comma after the last entry. */
#ifndef RAFTCTL_JSON_FORMATS_H
#define RAFTCTL_JSON_FORMATS_H

#include "api/raftctl/formats/reader.h"

/* Reads the output of `raftctl export` or of the web page: one object a line. */
bool json_formats_read_export(struct reader *reader);
/* Reads an array of {"key":TEXT,"flags":N,"value":BASE64}. Also accepts the responses of Consul's HTTP API. */
bool json_formats_read_consul(struct reader *reader);
/* Reads {"header":...,"kvs":[{"key":BASE64,"value":BASE64},...]}. */
bool json_formats_read_etcdctl(struct reader *reader);
/* Reads {"index":N,"entries":[...],"more":B}, the response of /v1/kv/PREFIX?prefix, or several such pages. */
bool json_formats_read_list(struct reader *reader);
/* Reads one object. Each member is a key, and keeps its JSON value. */
bool json_formats_read_object(struct reader *reader);

#endif
