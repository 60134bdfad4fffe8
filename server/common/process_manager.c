#include "server/common/process_manager.h"

#include "server/base/text.h"
#include "server/common/bundle_record.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define COMPOSE   "docker compose"
#define COMPOSE_1 "docker-compose"
#define SCRIPTS   "server/package/"
#define DATA_DIR  "/var/lib/raftd"
#define BACK_UP   "raftctl snapshot save --consistency stale - >raftd-$(date +%s).snapshot"

#define OWN_CGROUP "/proc/self/cgroup"

/* -- Detection -- */

struct service service_parse_cgroup(const char *line) {
    struct service service = {.manager = SERVICE_SYSTEMD, .unit = "UNIT", .is_of_user = strstr(line, "/user@") != NULL};
    const char *name = strrchr(line, '/') != NULL ? strrchr(line, '/') + 1 : "";
    const char *suffix = strstr(name, ".service");
    if (suffix != NULL && (size_t)(suffix - name) < sizeof service.unit && strchr(name, '\\') == NULL) {
        snprintf(service.unit, sizeof service.unit, "%.*s", (int)(suffix - name), name);
    }
    return service;
}

static struct service read_unit(const char *cgroup_path) {
    char line[1024] = "";
    FILE *file = fopen(cgroup_path, "re");
    if (file != NULL) {
        while (strstr(line, ".service\n") == NULL && fgets(line, sizeof line, file) != NULL) {
        }
        fclose(file);
    }
    return service_parse_cgroup(line);
}

/* Returns true for a name that compose allows. It needs no quotes, and is no option. */
static bool is_project_name(const char *name) {
    const size_t size = strlen(name);
    return size < SERVICE_NAME_SIZE && strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_-") == size && name[0] != '_' &&
           name[0] != '-';
}

bool service_detect_compose(struct service *out_service) {
    const char *manager = getenv("MANAGED_BY");
    if (manager == NULL || strcmp(manager, "compose") != 0) {
        return false;
    }
    const char *project = getenv("COMPOSE_PROJECT_NAME");
    const char *program = getenv("COMPOSE_PROGRAM");
    *out_service = (struct service){.manager = SERVICE_COMPOSE};
    out_service->is_compose_1 = program != NULL && strcmp(program, COMPOSE_1) == 0;
    if (project != NULL && is_project_name(project)) {
        snprintf(out_service->project, sizeof out_service->project, "%s", project);
    }
    return true;
}

/* Copies a name that Kubernetes allows. It needs no quotes, and is no option. Returns false for any other, and for NULL. */
static bool copy_object_name(const char *name, char out_name[SERVICE_NAME_SIZE]) {
    const size_t size = name != NULL ? strlen(name) : 0;
    if (size == 0 || size >= SERVICE_NAME_SIZE || strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789.-") != size ||
        name[0] == '-') {
        return false;
    }
    memcpy(out_name, name, size + 1);
    return true;
}

bool service_detect_helm(struct service *out_service) {
    const char *manager = getenv("MANAGED_BY");
    struct service service = {.manager = SERVICE_HELM};
    if (manager == NULL || strcmp(manager, "helm") != 0 ||
        !copy_object_name(getenv("HELM_RELEASE"), service.helm.release) ||
        !copy_object_name(getenv("POD_NAMESPACE"), service.helm.namespace) ||
        !copy_object_name(getenv("HOSTNAME"), service.helm.stateful_set)) {
        return false;
    }
    char *ordinal = strrchr(service.helm.stateful_set, '-');
    if (ordinal == NULL) {
        return false;
    }
    *ordinal = '\0';
    *out_service = service;
    return true;
}

static bool is_named_main_process(void) {
    const char *main_process = getenv("SYSTEMD_EXEC_PID");
    return main_process != NULL && strtol(main_process, NULL, 10) == getpid();
}

bool service_detect_bundle_at(const char *cgroup_path, const char *marker_path, struct service *out_service) {
    /* Before version 248, systemd does not name the main process. */
    const bool is_main_process = is_named_main_process() || getppid() == 1;
    if (!is_main_process || access(marker_path, F_OK) != 0) {
        return false;
    }
    const struct service service = read_unit(cgroup_path);
    if (service.is_of_user || strcmp(service.unit, "raftd") != 0) {
        return false;
    }
    *out_service = service;
    out_service->has_bundle = true;
    return true;
}

bool service_detect_bundle(struct service *out_service) {
    return service_detect_bundle_at(OWN_CGROUP, BUNDLE_RECORD_MARKER, out_service);
}

/* A process that a shell has started inherits the shell's unit or container, but is not what its manager restarts. */
struct service service_detect(void) {
    struct service declared;
    if (service_detect_compose(&declared) || service_detect_helm(&declared) || service_detect_bundle(&declared)) {
        return declared;
    }
    if (is_named_main_process()) {
        return read_unit(OWN_CGROUP);
    }
    if (getpid() != 1 && getppid() != 1) {
        return (struct service){.manager = SERVICE_NONE};
    }
    const bool is_pod = getenv("KUBERNETES_SERVICE_HOST") != NULL || access("/dev/termination-log", F_OK) == 0;
    const bool is_container = getpid() == 1 || access("/.dockerenv", F_OK) == 0 || access("/run/.containerenv", F_OK) == 0;
    return (struct service){.manager = is_pod ? SERVICE_KUBERNETES : is_container ? SERVICE_CONTAINER : SERVICE_NONE};
}

/* -- Commands for compose -- */

/* Put anything longer than one call into a script. */

const char *service_get_compose_program(const struct service *service) {
    return service->is_compose_1 ? COMPOSE_1 : COMPOSE;
}

static void append_project(const struct service *service, struct service_command *command) {
    if (service->project[0] != '\0') {
        text_append(command->text, sizeof command->text, " -p %s", service->project);
    }
}

/* Appends "BEFOREdocker compose -p PROJECT VERB nodeID". */
static void append_compose(const struct service *service, const char *before, const char *verb, uint64_t id,
                           struct service_command *command) {
    text_append(command->text, sizeof command->text, "%s%s", before, service_get_compose_program(service));
    append_project(service, command);
    text_append(command->text, sizeof command->text, " %s", verb);
    if (id != 0) {
        service_include_node(service, id, command);
    }
}

static struct service_command format_script(const struct service *service, const char *beginning, uint64_t number) {
    struct service_command command = {.form = SERVICE_RUNNABLE};
    snprintf(command.text, sizeof command.text, SCRIPTS "%s%" PRIu64, beginning, number);
    append_project(service, &command);
    return command;
}

static struct service_command format_compose_command(const struct service *service, enum service_action action,
                                                     uint64_t id) {
    /* Unlike `start`, `up` also creates a container that was removed. One that exists keeps its options and its image. */
    static const char *const verbs[SERVICE_LOG + 1] = {"ps -a", "up -d --no-recreate", "restart", "stop", "stop", "logs"};
    struct service_command command = {.form = SERVICE_RUNNABLE};
    switch (action) {
    case SERVICE_REPLACE:
        append_compose(service, "RAFTD_REPLACE=true ", "up -d --no-deps", id, &command);
        return command;
    case SERVICE_REBUILD:
        return format_script(service, "replace.sh node", id);
    case SERVICE_RECOVER:
        return format_script(service, "recover.sh node", id);
    default:
        append_compose(service, "", verbs[action], id, &command);
        return command;
    }
}

struct service_command service_format_resize(const struct service *service, uint64_t size) {
    return format_script(service, "resize.sh ", size);
}

struct service_command service_format_addition(const struct service *service, uint64_t id) {
    return id <= SERVICE_COMPOSE_LISTED_NODES ? format_compose_command(service, SERVICE_REBUILD, id)
                                              : service_format_resize(service, SERVICE_COMPOSE_NODES);
}

/* -- Commands for Helm -- */

static struct service_command format_kubectl(const struct service *service, const char *before, uint64_t id) {
    struct service_command command = {.form = SERVICE_RUNNABLE};
    text_append(command.text, sizeof command.text, "kubectl -n %s %s%s-%" PRIu64, service->helm.namespace, before,
                service->helm.stateful_set, id - 1);
    return command;
}

/* A pod cannot know where its chart came from. */
struct service_command service_format_upgrade(const struct service *service, const char *options) {
    struct service_command command = {.form = SERVICE_TEMPLATE};
    text_append(command.text, sizeof command.text, "helm upgrade %s CHART -n %s --reuse-values%s", service->helm.release,
                service->helm.namespace, options);
    return command;
}

static struct service_command format_helm_command(const struct service *service, enum service_action action, uint64_t id) {
    struct service_command command = {.form = SERVICE_RUNNABLE};
    if (id == 0 && action <= SERVICE_LOG) {
        text_append(command.text, sizeof command.text, "kubectl -n %s ", service->helm.namespace);
        if (action == SERVICE_LOG) {
            text_append(command.text, sizeof command.text, "logs statefulset/%s --all-pods", service->helm.stateful_set);
        } else {
            text_append(command.text, sizeof command.text, "get pods -o wide");
        }
        return command;
    }
    switch (action) {
    case SERVICE_LOG:
        return format_kubectl(service, "logs ", id);
    case SERVICE_RESTART:
        return format_kubectl(service, "delete pod ", id);
    case SERVICE_REBUILD: /* The claim stays until its pod is gone. */
        command = format_kubectl(service, "delete pvc data-", id);
        text_append(command.text, sizeof command.text, " --wait=false && %s",
                    format_kubectl(service, "delete pod ", id).text);
        return command;
    case SERVICE_RECOVER:
        return service_format_upgrade(service,
                                      " --timeout 30m --set restore.id=$(date +%s),restore.from=survivor,restore.file=");
    default: /* Kubernetes starts and stops the pods, and an empty one replaces its member. */
        return format_kubectl(service, "describe pod ", id);
    }
}

/* -- Commands for all managers -- */

void service_include_node(const struct service *service, uint64_t id, struct service_command *command) {
    if (service->manager == SERVICE_COMPOSE) {
        text_append(command->text, sizeof command->text, " node%" PRIu64, id);
    } else if (service->manager == SERVICE_HELM) {
        text_append(command->text, sizeof command->text, " %s-%" PRIu64, service->helm.stateful_set, id - 1);
    }
}

struct service_command service_format_exec(const struct service *service, uint64_t id, const char *program) {
    struct service_command command = {.form = SERVICE_RUNNABLE};
    if (service->manager == SERVICE_COMPOSE) {
        const bool passes_token = service->needs_token && strncmp(program, "raftctl", strlen("raftctl")) == 0;
        append_compose(service, "", passes_token ? "exec -T -e RAFTCTL_TOKEN" : "exec -T", id, &command);
    } else if (service->manager == SERVICE_HELM) {
        command = format_kubectl(service, "exec ", id);
        text_append(command.text, sizeof command.text, " --");
    }
    text_append(command.text, sizeof command.text, "%s%s", command.text[0] != '\0' ? " " : "", program);
    return command;
}

/* Returns the form of a command in the table of service_format_command. */
static enum service_form find_form(enum service_manager manager, enum service_action action, const char *unit) {
    if (manager == SERVICE_SYSTEMD) {
        return strcmp(unit, "UNIT") == 0 ? SERVICE_TEMPLATE : SERVICE_RUNNABLE;
    }
    if (manager == SERVICE_KUBERNETES && (action == SERVICE_STATUS || action == SERVICE_START)) {
        return SERVICE_TEMPLATE;
    }
    if (action == SERVICE_STATUS) {
        return SERVICE_RUNNABLE;
    }
    return manager == SERVICE_CONTAINER || action == SERVICE_LOG ? SERVICE_TEMPLATE : SERVICE_WORDS;
}

struct service_command service_format_command(const struct service *service, enum service_action action, uint64_t id,
                                              bool is_self) {
    static const char *const commands[][SERVICE_LOG + 1] = {
        [SERVICE_SYSTEMD] = {"systemctl status ", "systemctl start ", "systemctl restart ", "systemctl stop ",
                             "systemctl disable --now ", "journalctl -u "},
        [SERVICE_CONTAINER] = {"docker ps -a", "docker start CONTAINER", "docker restart CONTAINER",
                               "docker stop CONTAINER", "docker stop CONTAINER", "docker logs CONTAINER 2>&1"},
        [SERVICE_KUBERNETES] = {"kubectl describe pod POD", "kubectl describe pod POD", "restart its pod", "stop its pod",
                                "stop its pod", "kubectl logs POD"},
        [SERVICE_NONE] = {"ps -f -C raftd", "use the same options and data directory as before", "restart its process",
                          "stop its process", "stop its process", "cat LOG-FILE"},
    };
    static const char *const data_commands[] = {[SERVICE_RECOVER] = "raftd recover --data-dir DIR",
                                                [SERVICE_BACK_UP] = "raftctl snapshot save --consistency stale FILE",
                                                [SERVICE_SHOW_SPACE] = "df -h DIR",
                                                [SERVICE_SHOW_INODES] = "df -i DIR"};
    static const char *const container_commands[] = {[SERVICE_BACK_UP] = BACK_UP,
                                                     [SERVICE_SHOW_SPACE] = ("df -h " DATA_DIR),
                                                     [SERVICE_SHOW_INODES] = ("df -i " DATA_DIR)};
    if ((service->manager == SERVICE_COMPOSE || service->manager == SERVICE_HELM) && action >= SERVICE_BACK_UP) {
        return service_format_exec(service, id, container_commands[action]);
    }
    if (service->manager == SERVICE_COMPOSE) {
        return format_compose_command(service, action, id);
    }
    if (service->manager == SERVICE_HELM) {
        return format_helm_command(service, action, id);
    }
    if (service->has_bundle && (action == SERVICE_REPLACE || action == SERVICE_REBUILD)) {
        return (struct service_command){"raftd-node join", SERVICE_RUNNABLE};
    }
    if (service->has_bundle && action == SERVICE_RECOVER) {
        return (struct service_command){"raftd-node recover", SERVICE_RUNNABLE};
    }
    struct service_command command = {.form = SERVICE_TEMPLATE};
    if (action == SERVICE_REPLACE || action == SERVICE_REBUILD) {
        snprintf(command.text, sizeof command.text, "%sraftd --id %" PRIu64 " --replace ...",
                 action == SERVICE_REBUILD ? "mv DIR DIR.old && " : "", id);
    } else if (action > SERVICE_LOG) {
        snprintf(command.text, sizeof command.text, "%s", data_commands[action]);
    } else {
        /* A unit such as raftd@1 or etcd-2 belongs to one node. */
        const bool is_own_unit = strpbrk(service->unit, "@0123456789") != NULL;
        const char *unit = is_own_unit && !is_self ? "UNIT" : service->unit;
        command.form = find_form(service->manager, action, unit);
        snprintf(command.text, sizeof command.text, "%s%s%s", commands[service->manager][action], unit,
                 service->is_of_user ? " --user" : "");
    }
    return command;
}
