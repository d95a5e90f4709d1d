/*
 * The bookkeeping that several rules share, and the end of a role.
 */

inline ask(kind, whom) {
    question[kind].asked = whom;
    question[kind].confirmed = ONLY(whom);
    question[kind].awaits = (kind == ADMISSION || kind == SYNC && BUG == SyncPassesProposals -> 0 : s[whom].log)
}

/* member/leading.rs, answer_questions */
#define IS_CONFIRMED(kind)  IS_QUORUM(question[kind].asked, question[kind].confirmed)
#define IS_DUE(kind) \
    (question[kind].asked != NOBODY && SERVES(question[kind].asked) && \
     CONTAINS(s[question[kind].asked].committed, question[kind].awaits))

inline close_question(kind) {
    question[kind].asked = NOBODY;
    question[kind].confirmed = 0;
    question[kind].awaits = 0;
    sync_must_see = (kind == SYNC -> 0 : sync_must_see)
}

inline forget_words() {
    for (k : 0 .. SERVERS - 1) {
        word[k].is_heard = false;
        word[k].is_reconfigured = false;
        word[k].epoch = 0;
        word[k].follows = NOBODY
    }
}

inline forget_recovery() {
    forget_words();
    forgetful = 0;
    is_restored = false;
    may_ask_early = false
}

/* peer/leaving.rs. Its leader need not notice, and keeps its answers. */
inline look(i) {
    for (k : 0 .. SERVERS - 1) {
        if
        :: IS_LINKED(k) && s[k].leader == i ->
            /* A dead leader's NEWLEADER may still be on its way. Only `give_word` shows that. */
            if
            :: s[k].role == Synced && LOST_DISK && WORDS && (lost == NOBODY || IS_RECOVERING) -> s[k].role = Stranded
            :: else -> s[k].role = Looking; s[k].leader = NOBODY
            fi;
            s[k].observes = false;
            s[k].awaits = 0
        :: else
        fi
    }
    for (q : SYNC .. ADMISSION) {
        if
        :: question[q].asked == i || q == PROOF && i == lost -> close_question(q)
        :: else
        fi
    }
    s[i].role = Looking;
    s[i].leader = NOBODY;
    s[i].observes = false;
    s[i].awaits = 0;
    s[i].committed = 0;
    s[i].announced = 0;
    s[i].backers = 0;
    s[i].acks_1 = 0;
    s[i].acks_2 = 0;
    is_served = is_served && s[lost].leader != NOBODY
}

/* A timeout, a broken connection and a crash all come to this, and may strike at any time. */
inline leave(i) {
    d_step {
        s[i].role != Looking ->
        printf("%d leaves its role\n", i);
        look(i)
    }
}

/*
 * A start takes the epoch of the last transaction, if it was interrupted before it had saved that:
 * `resolve` in node/storage/src/notes/epoch.rs
 */
#define HAS_LATER_EPOCH(i)  (s[i].log >= ZXID(s[i].current + 1, 1))

inline restart(i) {
    d_step {
        s[i].role == Looking && HAS_LATER_EPOCH(i) ->
        do
        :: HAS_LATER_EPOCH(i) -> s[i].current++
        :: else -> break
        od;
        /* It may still lack the rest of that epoch. So it matters that `is_restored` is not on disk. */
        if
        :: i == lost && BUG != RestoredOutlivesRestart -> forget_recovery()
        :: else
        fi;
        printf("%d restarts, and finds epoch %d in its log\n", i, s[i].current)
    }
}
