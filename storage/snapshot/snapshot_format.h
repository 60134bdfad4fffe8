/* The bytes of a snapshot file: the one place that knows them, for writing and for checking. The format is drawn, with an
 * example, in storage/snapshot/README.md. */
#ifndef RAFTD_SNAPSHOT_FORMAT_H
#define RAFTD_SNAPSHOT_FORMAT_H

#include "storage/snapshot/snapshot_file.h"

enum {
    SNAPSHOT_FORMAT_HEAD = 153,       /* Magic (8), version (1), six numbers (8 each), cluster id (32), machine (64). */
    SNAPSHOT_FORMAT_FRAME_HEAD = 4,   /* How many bytes follow; 0 ends a section. */
    SNAPSHOT_FORMAT_FRAME_MAX = 65536 /* Bytes in a frame. */
};
enum {
    SNAPSHOT_FORMAT_END = 4, /* The checksum. */
    SNAPSHOT_FORMAT_MIN = SNAPSHOT_FORMAT_HEAD + SNAPSHOT_SECTION_COUNT * SNAPSHOT_FORMAT_FRAME_HEAD + SNAPSHOT_FORMAT_END
};

/* The header's version records the feature level up to SNAPSHOT_FORMAT_HEAD_LEVEL_MAX. A higher level is in the level
 * record, at the start of the section SNAPSHOT_SESSIONS. Only raftd parses that section, so an older raftd rejects the
 * file, while an older raftctl still reads it. */
enum { SNAPSHOT_FORMAT_HEAD_LEVEL_MAX = 5, SNAPSHOT_FORMAT_LEVEL_RECORD = 12 };

enum snapshot_format_error {
    SNAPSHOT_FORMAT_OK = 0,
    SNAPSHOT_FORMAT_MAGIC,   /* It is no snapshot file. */
    SNAPSHOT_FORMAT_VERSION, /* Of a version not known here. */
    SNAPSHOT_FORMAT_VALUE    /* A field is outside its range. */
};

void snapshot_format_head(const struct snapshot_head *head, char out_bytes[SNAPSHOT_FORMAT_HEAD]);
/* Takes any bytes; OK only for exactly what snapshot_format_head writes. */
enum snapshot_format_error snapshot_format_parse_head(const char bytes[SNAPSHOT_FORMAT_HEAD],
                                                      struct snapshot_head *out_head);
/* Replaces a newer version in the header with the current one. */
void snapshot_format_lower_version(char bytes[SNAPSHOT_FORMAT_HEAD]);

void snapshot_format_level(uint32_t level, char out_bytes[SNAPSHOT_FORMAT_LEVEL_RECORD]);
/* Sets the level of the parsed header if `bytes` are a level record. It may then exceed LEVEL_NEWEST. */
void snapshot_format_parse_level(const char bytes[SNAPSHOT_FORMAT_LEVEL_RECORD], struct snapshot_head *head);
/* Returns the size of the level record at the start of the section, or 0 if it has none. */
uint32_t snapshot_format_level_size(const struct snapshot_head *head, enum snapshot_section section);

/* The program that unpacks a file which begins so, like "gunzip"; NULL: it is not compressed, as far as is known. */
const char *snapshot_format_unpacker(const char bytes[SNAPSHOT_FORMAT_HEAD]);

/* Where the parts of a file are. */
struct snapshot_layout {
    struct snapshot_head head;
    uint64_t sections[SNAPSHOT_SECTION_COUNT]; /* Where the first frame begins. */
    uint64_t sizes[SNAPSHOT_SECTION_COUNT];    /* The size of each section's contents, including a level record. */
    bool has_short_frames;                     /* A frame other than a section's last is not full. raftd writes none. */
    struct storage_snapshot snapshot;          /* What this file is. */
};

#endif
