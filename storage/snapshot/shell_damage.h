/* Recognizes a backup, in raftd's, etcd's or SQLite's format, that a shell or a terminal has treated as text. */
#ifndef RAFTD_SHELL_DAMAGE_H
#define RAFTD_SHELL_DAMAGE_H

/* Returns the likely cause and its remedy, which continue a sentence after the file's name, or else `fallback`. An intact
 * file can match, so call it only for a file that has failed its check. */
const char *shell_damage_explain(const char *path, const char *fallback);

#endif
