/* The bed's clients of Apache's C library. README.md describes arguments, steps and events. */
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>
#include <zookeeper/zookeeper.h>

enum { SESSION_MS = 10000, STEP_MS = 250, RETRY_MS = 50 };

struct client {
    int number, watched, latest;
    bool holds;
    atomic_bool fired;
    zhandle_t *zk;
};

static const char *hosts, *path;
static int count;

static long long millis(clockid_t clock) {
    struct timespec now;
    clock_gettime(clock, &now);
    return now.tv_sec * 1000LL + now.tv_nsec / 1000000;
}

#define SAY(client, event, ...) printf("bed %lld %d " event "\n", millis(CLOCK_REALTIME), (client)->number, ##__VA_ARGS__)

static void on_state(zhandle_t *zk, int type, int state, const char *node, void *client) {
    if (state == ZOO_CONNECTED_STATE) {
        SAY((struct client *)client, "connected");
    }
}

/* A change of the connection does not count, so the watch must survive it. */
static void on_watch(zhandle_t *zk, int type, int state, const char *node, void *client) {
    if (type != ZOO_SESSION_EVENT) {
        ((struct client *)client)->fired = true;
    }
}

/* The library gives no handle while a name does not resolve. */
static void open_session(struct client *client) {
    client->fired = true;
    while (!(client->zk = zookeeper_init(hosts, on_state, SESSION_MS, nullptr, client, 0))) {
        sleep(1);
    }
}

static int ensure(struct client *client, const char *node, int mode) {
    int code = zoo_create(client->zk, node, "", 0, &ZOO_OPEN_ACL_UNSAFE, mode, nullptr, 0);
    return code == ZNODEEXISTS ? ZOK : code;
}

static int write_own(struct client *client) {
    char node[256];
    snprintf(node, sizeof node, "%s-%d", path, client->number);
    int code = zoo_set(client->zk, node, "", 0, -1);
    if (code == ZNONODE) {
        if (client->holds) {
            SAY(client, "gone");
        }
        client->holds = false;
        code = ensure(client, node, ZOO_EPHEMERAL);
    }
    client->holds |= code == ZOK;
    return code;
}

static int read_watched(struct client *client) {
    char data[1];
    int length = sizeof data;
    struct Stat stat;
    bool watches = atomic_exchange(&client->fired, false);
    int code = zoo_wget(client->zk, path, watches ? on_watch : nullptr, client, data, &length, &stat);
    if (code == ZOK) {
        client->latest = stat.version;
        client->watched = watches ? stat.version : client->watched;
    } else if (watches) {
        client->fired = true;
    }
    return code;
}

static int attempt(struct client *client, int step) {
    int code = step == 0 ? ensure(client, path, ZOO_PERSISTENT) : ZOK;
    if (code != ZOK) {
        return code;
    }
    if (step % 2 == 1) {
        return read_watched(client);
    }
    return step % (4 * count) == 4 * client->number + 2 ? zoo_set(client->zk, path, "", 0, -1) : write_own(client);
}

static void take(struct client *client, int step) {
    for (int code; (code = attempt(client, step)) != ZOK; usleep(RETRY_MS * 1000)) {
        if (zoo_state(client->zk) == ZOO_EXPIRED_SESSION_STATE) {
            SAY(client, "expired");
            zookeeper_close(client->zk);
            open_session(client);
        } else if (code != ZCONNECTIONLOSS && code != ZOPERATIONTIMEOUT) {
            fprintf(stderr, "client %d: %s\n", client->number, zerror(code));
            exit(1);
        }
    }
}

static void *run(void *argument) {
    struct client *client = argument;
    open_session(client);
    for (int step = 0;; step++) {
        long long began = millis(CLOCK_MONOTONIC);
        take(client, step);
        long long waited = millis(CLOCK_MONOTONIC) - began;
        if (waited >= RETRY_MS) {
            SAY(client, "waited %lld", waited);
        }
        if (step % 4 == 3) {
            SAY(client, "versions %d %d", client->watched, client->latest);
        }
        usleep(STEP_MS * 1000);
    }
    return nullptr;
}

int main(int given, char **arguments) {
    if (given != 4) {
        fputs("usage: c HOSTS COUNT PATH; this library has no TLS\n", stderr);
        return 2;
    }
    hosts = arguments[1], count = atoi(arguments[2]), path = arguments[3];
    signal(SIGPIPE, SIG_IGN);
    setlinebuf(stdout);
    /* While a name does not resolve, the library would log so much that the kubelet rotates the events away. */
    zoo_set_debug_level(0);
    struct client *clients = calloc(count, sizeof *clients);
    pthread_t thread;
    for (int number = 0; number < count; number++) {
        clients[number].number = number;
        if (pthread_create(&thread, nullptr, run, &clients[number]) != 0) {
            return 1;
        }
        usleep(STEP_MS * 1000 / count);
    }
    pause();
}
