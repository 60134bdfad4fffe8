#include "server/bootstrap/audit_path.h"

#include "server/base/fail.h"

#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct input {
    const char *path; /* May be NULL. */
    const char *kind;
};

static bool check_inputs(const struct stat *log, const struct input *inputs, size_t count,
                         struct audit_message *out_message) {
    for (size_t i = 0; i < count; i++) {
        struct stat file;
        if (inputs[i].path != NULL && stat(inputs[i].path, &file) == 0 && file.st_dev == log->st_dev &&
            file.st_ino == log->st_ino) {
            return fail(out_message,
                        "it is the same file as the %s %.300s, and would corrupt it; give it a file of its own",
                        inputs[i].kind, inputs[i].path);
        }
    }
    return true;
}

static bool check_tls(const struct stat *log, const struct options_tls *tls, struct audit_message *out_message) {
    const struct input inputs[] = {{tls->cert, "certificate"}, {tls->client_cert, "certificate"},
                                   {tls->ca, "certificate"},   {tls->key, "key"},
                                   {tls->client_key, "key"},   {tls->crl, "revocation list"}};
    return check_inputs(log, inputs, sizeof inputs / sizeof inputs[0], out_message);
}

bool audit_path_check(const struct options *options, struct audit_message *out_message) {
    struct stat log;
    int status = strcmp(options->audit_log, "-") == 0 ? fstat(STDOUT_FILENO, &log) : stat(options->audit_log, &log);
    if (status != 0 || !S_ISREG(log.st_mode)) {
        return true;
    }
    const struct input inputs[] = {{options->token_file, "token file"}, {options->restore_file, "backup"}};
    const struct options_tls tls = {.cert = options->tls_cert, .key = options->tls_key, .ca = options->tls_ca};
    return check_inputs(&log, inputs, sizeof inputs / sizeof inputs[0], out_message) &&
           check_tls(&log, &tls, out_message) && check_tls(&log, &options->ports.client_tls, out_message) &&
           check_tls(&log, &options->ports.peer_tls, out_message);
}
