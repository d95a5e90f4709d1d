// slow-flush MICROSECONDS PROGRAM ARGUMENT...: becomes PROGRAM, whose every fsync and fdatasync then takes that long.
//
// A seccomp filter hands the two calls to a child process. So it works alike for a JVM and for a static program, which would
// ignore LD_PRELOAD. The child really flushes, and then waits out the rest: the disk's own time is part of the whole, not added
// to it. Needs root and Linux 5.19.
#define _GNU_SOURCE
#include <err.h>
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <signal.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

// A server flushes its log, a snapshot and an epoch at the same time, and none of them may wait for another.
enum { THREADS = 4 };
static const long long SECOND_NS = 1000000000;

static long long flush_ns;
static int program;  // A pidfd.
static int listener;

static long checked(long result, const char *what) {
    if (result < 0) err(1, "%s", what);
    return result;
}

// Makes the call in the program's place. Returns 0, or the negative error.
static int flush(const struct seccomp_data *call) {
    int file = syscall(SYS_pidfd_getfd, program, (int)call->args[0], 0);
    if (file < 0) return -errno;
    int error = syscall(call->nr, file) < 0 ? -errno : 0;
    close(file);
    return error;
}

static struct seccomp_notif next_call(void) {
    // Otherwise each call would wake all threads.
    static pthread_mutex_t turn = PTHREAD_MUTEX_INITIALIZER;
    struct seccomp_notif call = {0};
    pthread_mutex_lock(&turn);
    // ENOENT means that the caller was interrupted or killed.
    while (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call) < 0) {
        if (errno != ENOENT && errno != EINTR) err(1, "cannot receive a call");
    }
    pthread_mutex_unlock(&turn);
    return call;
}

static _Noreturn void *serve(void *unused) {
    (void)unused;
    for (;;) {
        struct seccomp_notif call = next_call();
        struct timespec end;
        clock_gettime(CLOCK_MONOTONIC, &end);
        end.tv_sec += (end.tv_nsec + flush_ns) / SECOND_NS;
        end.tv_nsec = (end.tv_nsec + flush_ns) % SECOND_NS;
        struct seccomp_notif_resp answer = {.id = call.id, .error = flush(&call.data)};
        while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &end, nullptr) == EINTR) {}
        if (ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &answer) < 0 && errno != ENOENT) err(1, "cannot answer a call");
    }
}

static _Noreturn void supervise(int parent) {
    checked(prctl(PR_SET_PDEATHSIG, SIGKILL), "cannot end with the program");
    // A disk does not get slower when the cores are busy.
    checked(setpriority(PRIO_PROCESS, 0, -20), "cannot raise the priority");
    checked(prctl(PR_SET_TIMERSLACK, 1), "cannot make the timers exact");
    int number;
    if (read(parent, &number, sizeof number) != sizeof number) errx(1, "the program has ended");
    listener = checked(syscall(SYS_pidfd_getfd, program, number, 0), "cannot take the listener");
    checked(write(parent, "", 1), "cannot start the program");
    for (int i = 1; i < THREADS; i++) {
        pthread_t thread;
        if ((errno = pthread_create(&thread, nullptr, serve, nullptr))) err(1, "cannot start a thread");
    }
    serve(nullptr);
}

// Returns the descriptor on which this process's flushes arrive.
static int divert_flushes(void) {
    struct sock_filter steps[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fsync, 2, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fdatasync, 1, 0),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
    };
    struct sock_fprog filter = {sizeof steps / sizeof *steps, steps};
    // As with a real flush, no signal but a deadly one ends the wait.
    int flags = SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV;
    return checked(syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &filter), "the filter needs root and Linux 5.19");
}

int main(int count, char **arguments) {
    if (count < 3) errx(2, "usage: slow-flush MICROSECONDS PROGRAM ARGUMENT...");
    flush_ns = 1000 * atoll(arguments[1]);
    program = checked(syscall(SYS_pidfd_open, getpid(), 0), "cannot open this process");
    int ends[2];
    checked(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), "cannot make sockets");
    // The child comes before the filter, which it would inherit. The program keeps this process's id, by which it is killed.
    if (checked(fork(), "cannot fork") == 0) {
        close(ends[0]);
        supervise(ends[1]);
    }
    close(ends[1]);
    int number = divert_flushes();
    checked(write(ends[0], &number, sizeof number), "cannot hand over the listener");
    char taken;
    if (read(ends[0], &taken, 1) != 1) errx(1, "the child has ended");
    execvp(arguments[2], arguments + 2);
    err(1, "cannot run %s", arguments[2]);
}
