/* The error of a program that runs beside the node. */
#ifndef RAFTD_MACHINE_PROGRAM_MESSAGE_H
#define RAFTD_MACHINE_PROGRAM_MESSAGE_H

enum { PROGRAM_MESSAGE_SIZE = 448 };

struct program_message {
    char text[PROGRAM_MESSAGE_SIZE]; /* One line of UTF-8 that follows the words "the program". */
};

#endif
