/* Preloaded into a node, makes SQLite report another version. */
const char *sqlite3_libversion(void);

const char *sqlite3_libversion(void) {
    return "3.999.0";
}
