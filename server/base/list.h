/* Intrusive doubly linked lists. An element is a struct with the pointers `next` and `previous`.
 *
 * A list is a pointer to its first element, NULL if it is empty. A queue also has a pointer to its last element. The macros
 * assign to `first` and `last`, and evaluate their arguments more than once. */
#ifndef RAFTD_LIST_H
#define RAFTD_LIST_H

#include <stddef.h>

/* Inserts `element` at the front of a list. */
#define LIST_PUSH(first, element)                                                                                          \
    do {                                                                                                                   \
        (element)->previous = NULL;                                                                                        \
        (element)->next = (first);                                                                                         \
        if ((first) != NULL) {                                                                                             \
            (first)->previous = (element);                                                                                 \
        }                                                                                                                  \
        (first) = (element);                                                                                               \
    } while (0)

/* Removes `element`, which must be in the list, and clears its links. `element` must not be the variable `first` itself. */
#define LIST_UNLINK(first, element)                                                                                        \
    do {                                                                                                                   \
        if ((first) == (element)) {                                                                                        \
            (first) = (element)->next;                                                                                     \
        } else {                                                                                                           \
            (element)->previous->next = (element)->next;                                                                   \
        }                                                                                                                  \
        if ((element)->next != NULL) {                                                                                     \
            (element)->next->previous = (element)->previous;                                                               \
        }                                                                                                                  \
        (element)->next = (element)->previous = NULL;                                                                      \
    } while (0)

/* Inserts `element` at the end of a queue. */
#define QUEUE_APPEND(first, last, element)                                                                                 \
    do {                                                                                                                   \
        (element)->previous = (last);                                                                                      \
        (element)->next = NULL;                                                                                            \
        *((last) != NULL ? &(last)->next : &(first)) = (element);                                                          \
        (last) = (element);                                                                                                \
    } while (0)

/* Like LIST_UNLINK, for a queue. */
#define QUEUE_UNLINK(first, last, element)                                                                                 \
    do {                                                                                                                   \
        if ((last) == (element)) {                                                                                         \
            (last) = (element)->previous;                                                                                  \
        }                                                                                                                  \
        LIST_UNLINK(first, element);                                                                                       \
    } while (0)

#endif
