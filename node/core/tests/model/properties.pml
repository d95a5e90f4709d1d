/*
 * What must hold, and what must be reachable. No rule depends on the variables of this file.
 */

mtype = {
    NoWriteIsLost,          /* Each leader continues all that earlier ones commit, even afterwards. */
    OneLeaderPerEpoch,      /* No epoch is established twice, so a zxid names one transaction. */
    SyncIsFresh,            /* An answer comes behind all that was committed anywhere before the sync. */
    SuccessorCanWin         /* A successor that reads its name may stand, and no voter of the epoch is ahead. */
};

/* This and `note` are macros, because Spin takes no long arguments for an inline. */
#define require(property, condition) \
    if \
    :: PROPERTY && PROPERTY != property || (condition) \
    :: else -> printf("violated: %e\n", property); assert(false) \
    fi

short truth;                /* The longest history that any server has committed. */
byte epochs;                /* One bit for each epoch that was established. */
short sync_must_see;        /* `truth` when the open sync arrived. */

#define IS_NEWEST(l) (epochs >> s[l].accepted <= 1)

/* A deposed leader may still commit, on old acks. But only what its successors have, too. */
#define judge_history(l, history) \
    if \
    :: IS_NEWEST(l) -> require(NoWriteIsLost, EXTENDS(s[l].log, truth)); truth = truth | history \
    :: else -> require(NoWriteIsLost, EXTENDS(truth, history)) \
    fi

#define judge_commit(l) judge_history(l, s[l].committed)

/* ---- Witnesses ----
 *
 * A model in which nothing happens is safe, too. With WITNESS set to a sum of these events, the
 * search fails as soon as one run has them all. Without it, nothing is recorded.
 */

#define TwoLeaderChanges     1      /* The established leader was another server, twice. */
#define VotesAgain           2      /* An epoch needed the promise of the server that had lost its disk. */
#define FreedByWords         4
#define FreedByProof         8
#define FreedWithoutLeader  16
#define AdmittedByProof     32
#define Truncation          64
#define CommittedWrite     128
#define Reconfiguration    256
#define Handover           512      /* The successor has read its name, */
#define SuccessorLeads    1024      /* and is the next established leader. */
#define AnsweredSync      2048      /* With a write that it had to show. */
#define Promotion         4096      /* A standby leads, with a write that another one lacks. */
#define EarlyCommit       8192

short events;
byte last_leader = NOBODY, leader_changes;

#define note(event, condition) \
    if \
    :: ((WITNESS) & event) && (condition) -> record(event) \
    :: else \
    fi

inline record(event) {
    events = events | event;
    if
    :: events == (WITNESS) -> printf("witnessed\n"); assert(false)
    :: else
    fi
}

inline judge_new_leader(l) {
    require(OneLeaderPerEpoch, !HAS(epochs, s[l].accepted));
    epochs = epochs | ONLY(s[l].accepted);
    judge_commit(l);
    if
    :: ((WITNESS) & TwoLeaderChanges) && IS_NEWEST(l) ->
        leader_changes = leader_changes + (last_leader != NOBODY && last_leader != l);
        last_leader = l;
        note(TwoLeaderChanges, leader_changes == 2)
    :: else
    fi
}
