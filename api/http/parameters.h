/* The query parameters that requests know. One that is malformed or given twice is 400 bad_request. Below /v1, so is one
 * that the route does not know, unless its name begins with "_". */
#ifndef RAFTD_API_PARAMETERS_H
#define RAFTD_API_PARAMETERS_H

#include "api/http/target.h"
#include "server/node/node.h"

struct buffer;
struct origin;
struct request;

/* Which ones a route knows. */
enum {
    PARAMETER_TIMEOUT = 1 << 0,     /* timeout=250ms, at most a minute. */
    PARAMETER_FORWARD = 1 << 1,     /* forward=true|false. */
    PARAMETER_CONSISTENCY = 1 << 2, /* consistency=linearizable|lease|stale. */
    PARAMETER_MIN_INDEX = 1 << 3,   /* min_index=N. */
    PARAMETER_QUERY = 1 << 4,       /* q=<JSON>. */
    PARAMETER_FROM = 1 << 5,        /* from=N. */
    PARAMETER_LIMIT = 1 << 6,       /* limit=N. */
    PARAMETER_SESSION = 1 << 7,     /* session=N and seq=N. */
    PARAMETER_WAIT = 1 << 8,        /* wait=60s. */
    PARAMETER_TRACE = 1 << 9,       /* trace=true|false. */
    PARAMETER_KEYS = 1 << 10,       /* Those of /v1/kv, which its handlers parse. They reject unknown parameters. */
    PARAMETER_STEPS = 1 << 11,      /* steps=true|false. */
    PARAMETER_PRETTY = 1 << 12,     /* pretty */
    PARAMETER_UNCHECKED = 1 << 13,  /* unchecked_from=N; see api/routes/relay.h. */
    PARAMETER_TASK = 1 << 14,       /* Those of /v1/doctor/steps, whose values its handler parses. */
    PARAMETER_PATIENT = 1 << 15     /* The timeout is a minute by default. */
};

struct parameters {
    struct node_wait wait;
    bool has_timeout; /* It was given. */
    uint32_t poll_ms; /* Of wait=; 0: not given. */
    bool trace;
    bool steps;
    bool pretty;
    bool has_unknown; /* The route does not know one of the parameters. */
    enum node_consistency consistency;
    raft_index min_index;
    raft_index from;
    raft_index unchecked_from; /* 0: not given. */
    uint32_t limit;
    uint64_t session; /* 0: not given. */
    uint64_t sequence;
    bool has_query;
    const char *query; /* The value of q as it was sent; inside the target. */
    size_t query_size;
};

/* Reads those of `known` from a target that target_parse has accepted; the others keep their defaults. False with a
 * bad_request that names the parameter; `out_parameters` is untouched then. */
bool parameters_parse(const struct target *target, unsigned known, struct parameters *out_parameters,
                      struct problem *out_problem);

/* Returns true if the parameter is one of the PARAMETER_ bits in `known`, or begins with "_". */
bool parameters_include(unsigned known, const struct target_pair *pair);

/* Returns false, with a bad_request that lists the route's parameters, if a request below /v1 has another one. */
bool parameters_check_unknown(const struct request *request, struct problem *out_problem);

/* What makes a retry of a propose known (docs/clients.md): the parameters session and seq, or the header field
 * Idempotency-Key. */

#define ONCE_KEY_MISPLACED                                                                                                 \
    "Idempotency-Key works only with /v1/propose and /v1/kv; use one of these, or send this request without it"

/* False: what is there makes no sense, and `out_problem` is a bad_request that says why. */
bool once_check(const struct request *request, struct problem *out_problem);

/* Of a request that passed, whose body has this command. Answers the buffer that the command is in then: a key is beside
 * it. One reference, the caller's. */
struct buffer *once_origin(const struct request *request, struct buffer *body, struct json_span *inout_command,
                           struct origin *out_origin);

#endif
