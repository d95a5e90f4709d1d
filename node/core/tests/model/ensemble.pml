/*
 * A model of the ensemble, for Spin. `check` explores it. docs/trust.md has its bounds, and what
 * it leaves out. Each rule names its Rust file, by the path in node/core/src. Change both together.
 *
 *     state.pml        what the servers know; histories and quorums
 *     properties.pml   what must hold, and what must be reachable
 *     roles.pml        the end of a role
 *     election.pml     from an election to an established leader, with truncation
 *     broadcast.pml    writes, the reconfiguration, sync and the handover
 *     lost_disk.pml    voting after a lost disk
 *
 * A rule is `d_step { condition -> effect }`: one indivisible step, which may happen whenever its
 * condition holds. None has to. The end of this file lists them all. By convention, `l` is a leader,
 * and `i` and `j` are any servers. To see a run, try `check --shortest AnyLeaderWillDo`.
 *
 * There are no queues of packets, which would multiply the states. A learner reads one connection in
 * order, and does nothing else meanwhile. So a packet that it reads late might as well be read when
 * it is sent, and one that it never reads might as well not be sent. The way back is different: the
 * leader collects the answers, and acts on them in a step of its own. That may be long after their
 * sender has left, or has lost its disk.
 *
 * There are no clocks either. Any timeout may end at any time, except the wait in lost_disk.pml.
 */

/* ---- Bounds, which `check` sets ---- */

#ifndef SERVERS
#define SERVERS     3           /* 3 to 5 */
#endif
#ifndef OLD_VOTERS
#define OLD_VOTERS  7           /* One bit for each server. */
#endif
#ifndef NEW_VOTERS
#define NEW_VOTERS  OLD_VOTERS  /* If they differ, any leader may propose them, once in a run. */
#endif
#ifndef NEW_EPOCHS
#define NEW_EPOCHS  2           /* Epochs after the first. Each allows a change of the leader. */
#endif
#ifndef CANDIDATES
#define CANDIDATES  31          /* The servers that may be elected. */
#endif
#ifndef WRITES
#define WRITES      1           /* In the whole run. */
#endif
#ifndef LOST_DISK
#define LOST_DISK   0           /* The servers of which one may lose its disk, once. */
#endif
#ifndef WORDS
#define WORDS       1           /* With 0, that server hears only its leader. */
#endif
#ifndef SYNCS
#define SYNCS       0           /* With 1, any number of them, one at a time. */
#endif
#ifndef HANDOVERS
#define HANDOVERS   0           /* With 1, one for each established leader. */
#endif
#ifndef PROMOTION
#define PROMOTION   0           /* With 1, a run begins with three promoted standbys. */
#endif
#ifndef WITNESS
#define WITNESS     0           /* See properties.pml. */
#endif
#ifndef PROPERTY
#define PROPERTY    0           /* The only one to check. With 0, all. */
#endif
#ifndef BUG
#define BUG         0
#endif

/* The standbys have seen two epochs of their source. It may have a third that they know nothing of. */
#define SOURCE_EPOCHS 3
#define LAST_EPOCH  (PROMOTION * SOURCE_EPOCHS + 1 + NEW_EPOCHS)

#if LAST_EPOCH > 6 || SERVERS < 3 || SERVERS > 5 || PROMOTION && SERVERS != 3
#error "these bounds do not fit the fields of state.pml"
#endif

/* ---- Planted bugs. Each weakens one rule: search for its name ---- */

#define EmptyDiskVotes           1
#define HistorySuffices          2
#define AnyEpochWillDo           3
#define AnyLeaderWillDo          4
#define ProofAsksNoQuorum        5
#define AsksWithoutWaiting       6
#define RestoredOutlivesRestart  7
#define OldAcksCount             8
#define SyncAsksNoQuorum         9
#define SuccessorIsTrusted      10
#define ObserverSucceeds        11
#define NoticeOvertakes         12
#define ShortStandbyLeads       13
#define NoEpochFloor            14
#define OldQuorumSuffices       15
#define NoTruncation            16
#define ReturnWaitsForNothing   17
#define EmptyDiskWaitsForNothing 18
#define AnnouncedInReconfig     19
#define AnyFollowerCommits      20
#define SyncPassesProposals     21

#include "state.pml"
#include "properties.pml"
#include "roles.pml"
#include "election.pml"
#include "broadcast.pml"
#include "lost_disk.pml"

/* ---- Where a run begins ---- */

/* Server 0 leads epoch 1, and all others are in sync. */
inline begin_running() {
    d_step {
        for (k : 0 .. SERVERS - 1) {
            s[k].is_whole = true;
            s[k].accepted = 1;
            s[k].current = 1;
            s[k].role = (k == 0 -> Leading : Synced);
            s[k].leader = (k == 0 -> NOBODY : 0);
            s[k].observes = ONLY_OBSERVES(k)
        }
        judge_new_leader(0)
    }
}

/*
 * The source has committed one write in each of two epochs. A standby has stopped anywhere, and the
 * promotion has restarted it.
 */
inline stop_standby(i) {
    if
    :: s[i].current = 2; s[i].log = ZXID(1, 1) | ZXID(2, 1)
    :: s[i].current = 2; s[i].log = ZXID(1, 1)
    :: s[i].current = 1; s[i].log = ZXID(1, 1)
    :: s[i].current = 1; s[i].log = 0
    fi;
    s[i].accepted = s[i].current;
    s[i].is_whole = true;
    printf("standby %d has epoch %d and history %d\n", i, s[i].current, s[i].log)
}

/*
 * peer/core/standby.rs. The administrator names the position of one standby, which need not be the
 * highest. All up to there must survive, and no epoch of the source may be used again.
 */
inline begin_promoted() {
    stop_standby(0);
    stop_standby(1);
    stop_standby(2);
    promoted_at = POSITION(0);
    truth = s[0].log;
    epochs = ONLY(1) | ONLY(2) | ONLY(SOURCE_EPOCHS);
    printf("they are promoted at the position of 0\n")
}

/* ---- Every step that a server can take. Spin tries them in every order ---- */

#define me (_pid - 1)

proctype server() {
    do
    :: elect(me, 0) :: elect(me, 1) :: elect(me, 2) :: elect(me, 3) :: elect(me, 4)
    :: open_epoch(me)
    :: save_epoch(me)
    :: establish(me)

    :: connect(me, 0) :: connect(me, 1) :: connect(me, 2) :: connect(me, 3) :: connect(me, 4)
    :: truncate(me)
    :: copy(me)
    :: take_epoch(me)

    :: propose_write(me)
    :: propose_reconfig(me)
    :: catch_up(me)
    :: commit(me)
    :: commit_early(me)
    :: hear_of_reconfig(me)

    :: ask_sync(me)
    :: answer_sync(me)
    :: resign_for(me)
    :: hand_over(me)

    :: give_word(me)
    :: trust_words(me)
    :: trust_words_without_leader(me)
    :: ask_for_proof(me)
    :: get_proof(me)
    :: ask_for_admission(me)

    :: leave(me)
    :: restart(me)
    :: lose_disk(me)
    od
}

init {
    atomic {
#if PROMOTION
        begin_promoted();
#else
        begin_running();
#endif
        do
        :: _nr_pr <= SERVERS -> run server()
        :: else -> break
        od
    }
}
