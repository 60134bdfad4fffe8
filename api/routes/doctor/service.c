#include "api/routes/doctor/service.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct service service_parse_cgroup(const char *line) {
    struct service service = {.manager = SERVICE_SYSTEMD, .unit = "UNIT", .is_of_user = strstr(line, "/user@") != NULL};
    const char *name = strrchr(line, '/') != NULL ? strrchr(line, '/') + 1 : "";
    const char *suffix = strstr(name, ".service");
    if (suffix != NULL && (size_t)(suffix - name) < sizeof service.unit && strchr(name, '\\') == NULL) {
        snprintf(service.unit, sizeof service.unit, "%.*s", (int)(suffix - name), name);
    }
    return service;
}

static struct service read_own_unit(void) {
    char line[1024] = "";
    FILE *file = fopen("/proc/self/cgroup", "re");
    if (file != NULL) {
        while (strstr(line, ".service\n") == NULL && fgets(line, sizeof line, file) != NULL) {
        }
        fclose(file);
    }
    return service_parse_cgroup(line);
}

/* A process that a shell has started inherits the shell's unit or container, but is not what its manager restarts. */
struct service service_detect(void) {
    const char *main_process = getenv("SYSTEMD_EXEC_PID");
    if (main_process != NULL && strtol(main_process, NULL, 10) == getpid()) {
        return read_own_unit();
    }
    if (getpid() != 1 && getppid() != 1) {
        return (struct service){.manager = SERVICE_NONE};
    }
    const bool is_pod = getenv("KUBERNETES_SERVICE_HOST") != NULL || access("/dev/termination-log", F_OK) == 0;
    const bool is_container = getpid() == 1 || access("/.dockerenv", F_OK) == 0 || access("/run/.containerenv", F_OK) == 0;
    return (struct service){.manager = is_pod ? SERVICE_KUBERNETES : is_container ? SERVICE_CONTAINER : SERVICE_NONE};
}

struct service_command service_format_command(const struct service *service, enum service_action action, bool is_self) {
    static const char *const commands[][SERVICE_LOG + 1] = {
        [SERVICE_SYSTEMD] = {"systemctl status ", "systemctl start ", "systemctl restart ", "systemctl stop ",
                             "systemctl disable --now ", "journalctl -u "},
        [SERVICE_CONTAINER] = {"docker ps -a", "docker start CONTAINER", "docker restart CONTAINER",
                               "docker stop CONTAINER", "docker stop CONTAINER", "docker logs CONTAINER 2>&1"},
        [SERVICE_KUBERNETES] = {"kubectl describe pod POD", "kubectl describe pod POD", "restart its pod", "stop its pod",
                                "stop its pod", "kubectl logs POD"},
        [SERVICE_NONE] = {"ps -f -C raftd", "run their commands again", "restart its process", "stop its process",
                          "stop its process", "cat LOG-FILE"},
    };
    /* A unit such as raftd@1 or etcd-2 belongs to one node. */
    const bool is_own_unit = strpbrk(service->unit, "@0123456789") != NULL;
    struct service_command command;
    snprintf(command.text, sizeof command.text, "%s%s%s", commands[service->manager][action],
             is_own_unit && !is_self ? "UNIT" : service->unit, service->is_of_user ? " --user" : "");
    return command;
}
