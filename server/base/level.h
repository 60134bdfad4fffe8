/* The feature levels of this release and of the one before, which is the oldest that it talks to. server/machine/README.md
 * has the rules for adding a level. */
#ifndef RAFTD_LEVEL_H
#define RAFTD_LEVEL_H

#define RELEASE_PREVIOUS "1.2.0"

enum {
    LEVEL_PREVIOUS = 7, /* The newest level of RELEASE_PREVIOUS, which every member therefore supports. */
    LEVEL_NEWEST = 8
};

#endif
