/* Opens a session with Apache's C client, creates a node that only its creator may use, and prints the node's ACL.
 *
 *   probe ADDRESS PATH tls CA,CERTIFICATE,KEY,PASSWORD
 *   probe ADDRESS PATH DIGEST-MD5 zk-sasl-md5 USER PASSWORD_FILE
 *   probe ADDRESS PATH GSSAPI HOST
 */
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include <zookeeper.h>

/* The client of release 3.8.0 calls this function, which OpenSSL 3 lacks. */
int FIPS_mode(void) {
    return 0;
}

/* After a failed login, a call that is waiting never returns, whichever server it is. Only the state tells. */
static void *exit_if_refused(void *zk) {
    while (zoo_state(zk) != ZOO_AUTH_FAILED_STATE) {
        usleep(10000);
    }
    puts(zerror(ZAUTHFAILED));
    _exit(0);
}

int main(int count, char **arguments) {
    const char *address = arguments[1], *path = arguments[2], *way = arguments[3];
    zoo_sasl_params_t sasl = {.service = "zookeeper", .host = arguments[4], .mechlist = way};
    zhandle_t *zk;
    signal(SIGPIPE, SIG_IGN);
    setbuf(stdout, nullptr);
    if (strcmp(way, "tls") == 0) {
        zk = zookeeper_init_ssl(address, arguments[4], nullptr, 10000, nullptr, nullptr, 0);
    } else {
        sasl_client_init(nullptr);
        sasl.callbacks = zoo_sasl_make_basic_callbacks(count > 5 ? arguments[5] : nullptr, nullptr, count > 6 ? arguments[6] : nullptr);
        zk = zookeeper_init_sasl(address, nullptr, 10000, nullptr, nullptr, 0, nullptr, &sasl);
    }
    if (!zk) {
        return 1;
    }
    pthread_t thread;
    pthread_create(&thread, nullptr, exit_if_refused, zk);
    struct ACL_vector acl;
    struct Stat stat;
    int code = zoo_create(zk, path, "", 0, &ZOO_CREATOR_ALL_ACL, ZOO_EPHEMERAL, nullptr, 0);
    if (code == ZOK) {
        code = zoo_get_acl(zk, path, &acl, &stat);
    }
    if (code == ZOK) {
        printf("%s:%s\n", acl.data[0].id.scheme, acl.data[0].id.id);
    } else {
        puts(zerror(code));
    }
    /* A normal exit would shut OpenSSL down while the client's threads use it. */
    _exit(0);
}
