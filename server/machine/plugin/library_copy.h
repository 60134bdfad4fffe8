/* Detaches a loaded library from its file, so that overwriting the file, as `cp` does, cannot crash the process.
 *
 * The library is loaded from its own path, which $ORIGIN, dladdr and debuggers need. Its pages are then replaced by copies
 * at the same addresses. The copies are in a memfd, because systemd's MemoryDenyWriteExecute forbids making other memory
 * executable. */
#ifndef RAFTD_MACHINE_LIBRARY_COPY_H
#define RAFTD_MACHINE_LIBRARY_COPY_H

/* Returns the result of dlopen. The library stays attached to its file if the system forbids the copy, or if another thread
 * could write to its pages during the copy: it was loaded before, or its constructors have started a thread. */
void *library_copy_open(const char *path);

#endif
