/* MIN and MAX, which evaluate each argument once. They are not constant expressions. */
#ifndef RAFTD_BASE_MIN_MAX_H
#define RAFTD_BASE_MIN_MAX_H

#define MIN(a, b) MIN_MAX_NUMBERED(a, <, b, __COUNTER__)
#define MAX(a, b) MIN_MAX_NUMBERED(a, >, b, __COUNTER__)

/* The number keeps the variables of nested uses apart. Both get the type of the result, so -Wconversion checks them. */
#define MIN_MAX_NUMBERED(a, order, b, number) MIN_MAX_SELECT(a, order, b, number)
#define MIN_MAX_SELECT(a, order, b, number)                                                                                \
    __extension__({                                                                                                        \
        __typeof__(1 ? (a) : (b)) left##number = (a), right##number = (b);                                                 \
        left##number order right##number ? left##number : right##number;                                                   \
    })

#endif
