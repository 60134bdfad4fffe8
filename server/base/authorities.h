/* Chooses the certificate authorities that libcurl trusts. The caller links libcurl. */
#ifndef RAFTD_AUTHORITIES_H
#define RAFTD_AUTHORITIES_H

#include <curl/curl.h>
#include <unistd.h>

/* Returns the system's file of authorities, or NULL to keep the library's default. The tarball has Debian's libcurl and
 * GnuTLS, which know only Debian's paths. */
static inline const char *authorities_find_system_file(void) {
    static const char *const files[] = {
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* RHEL, Fedora and Amazon Linux. */
        "/etc/ssl/ca-bundle.pem",                            /* SUSE. */
        "/etc/ssl/cert.pem",
    };
    if (access("/etc/ssl/certs/ca-certificates.crt", F_OK) == 0) {
        return NULL;
    }
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        if (access(files[i], F_OK) == 0) {
            return files[i];
        }
    }
    return NULL;
}

/* Trusts only the authorities in `file`, or the system's if it is NULL. Returns libcurl's result. */
static inline CURLcode authorities_trust(CURL *easy, const char *file) {
    file = file != NULL ? file : authorities_find_system_file();
    if (file == NULL) {
        return CURLE_OK;
    }
    (void)curl_easy_setopt(easy, CURLOPT_CAPATH, NULL); /* Fails if this libcurl supports no directory. */
    return curl_easy_setopt(easy, CURLOPT_CAINFO, file);
}

#endif
