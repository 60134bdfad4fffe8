/* Detects the manager of this process, and words commands for it, so that advice can be pasted. */
#ifndef RAFTD_PROCESS_MANAGER_H
#define RAFTD_PROCESS_MANAGER_H

#include <stdbool.h>
#include <stdint.h>

/* SERVICE_COMPOSE is the top-level docker-compose.yml, in which node N is the service nodeN. SERVICE_HELM is the chart,
 * in which node N is the pod of a StatefulSet with the ordinal N - 1. */
enum service_manager {
    SERVICE_SYSTEMD,
    SERVICE_CONTAINER,
    SERVICE_KUBERNETES,
    SERVICE_NONE,
    SERVICE_COMPOSE,
    SERVICE_HELM
};

enum service_action {
    SERVICE_STATUS,
    SERVICE_START,
    SERVICE_RESTART,
    SERVICE_STOP,
    SERVICE_DISABLE,
    SERVICE_LOG,
    /* The following actions depend on the manager only under compose and Helm, and with a bundle. */
    SERVICE_REPLACE, /* Lets an empty node take the place of the member with its ID. */
    SERVICE_REBUILD, /* Moves the node's data aside, or under Helm deletes it, and then replaces the node. */
    SERVICE_RECOVER, /* Makes a new cluster from the node's data. */
    SERVICE_BACK_UP,
    SERVICE_SHOW_SPACE,
    SERVICE_SHOW_INODES
};

enum { SERVICE_NAME_SIZE = 64, SERVICE_COMMAND_SIZE = 1024 };

/* The first nodes are in the list of --cluster. resize.sh adds the others. */
enum { SERVICE_COMPOSE_LISTED_NODES = 3, SERVICE_COMPOSE_NODES = 5 };

struct service {
    enum service_manager manager;
    char unit[SERVICE_NAME_SIZE];    /* The unit of systemd, without ".service"; empty for other managers. */
    bool is_of_user;                 /* The unit belongs to `systemctl --user`. */
    bool has_bundle;                 /* raftd-node has set the unit up, and must make all changes to it. */
    char project[SERVICE_NAME_SIZE]; /* The project of compose; empty if it is unknown. */
    bool is_compose_1;               /* That version has only the program docker-compose. */
    bool needs_token;                /* raftctl in a container needs the user's token. The caller sets this. */
    struct {
        char release[SERVICE_NAME_SIZE];
        char namespace[SERVICE_NAME_SIZE];
        char stateful_set[SERVICE_NAME_SIZE];
    } helm; /* Empty for other managers. */
};

enum service_form {
    SERVICE_RUNNABLE, /* The command runs as pasted. */
    SERVICE_TEMPLATE, /* The operator must fill in a placeholder, such as DIR. */
    SERVICE_WORDS     /* The text describes an action for which the manager has no command. */
};

struct service_command {
    char text[SERVICE_COMMAND_SIZE];
    enum service_form form;
};

/* Returns the service of this process. */
struct service service_detect(void);
/* Returns true, and sets the service, if docker-compose.yml has declared itself in the environment. Reads no file. */
bool service_detect_compose(struct service *out_service);
/* The same for the Helm chart. Returns false if one of its names is missing or invalid. */
bool service_detect_helm(struct service *out_service);
/* Returns true, and sets the service, if this is the main process of the system unit raftd, and raftd-node has installed a
 * bundle. Do not cache the result: a running node can get its first bundle. */
bool service_detect_bundle(struct service *out_service);
/* The same, with other paths for the process's cgroup and for the file that marks a bundle. */
bool service_detect_bundle_at(const char *cgroup_path, const char *marker_path, struct service *out_service);
/* Returns the unit of systemd in a line of /proc/self/cgroup. Its name is "UNIT" if it is missing or needs quotes. */
struct service service_parse_cgroup(const char *line);

/* Returns the command for node `id`. Another node is assumed to have the same manager as this one. For the actions up to
 * SERVICE_LOG, 0 stands for all nodes. */
struct service_command service_format_command(const struct service *service, enum service_action action, uint64_t id,
                                              bool is_self);
/* Returns "docker compose" or "docker-compose". */
const char *service_get_compose_program(const struct service *service);
/* Extends a command of SERVICE_START or SERVICE_STATUS to one more node, if the manager's commands name nodes. */
void service_include_node(const struct service *service, uint64_t id, struct service_command *command);
/* Returns the command that runs a program of the image: under compose and Helm in the container of node `id`, otherwise as
 * it is. */
struct service_command service_format_exec(const struct service *service, uint64_t id, const char *program);
/* Returns the command that makes node `id` a voter under compose. */
struct service_command service_format_addition(const struct service *service, uint64_t id);
/* Returns the command that leaves this many nodes under compose. */
struct service_command service_format_resize(const struct service *service, uint64_t size);
/* Returns the command that upgrades the release under Helm. `options` is empty, or begins with a space. */
struct service_command service_format_upgrade(const struct service *service, const char *options);

#endif
