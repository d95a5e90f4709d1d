/*
 * From an election to an established leader.
 */

/* ---- The election: peer/election/mod.rs ----
 *
 * One step stands for the whole exchange of votes. The voters need not be looking, because a vote
 * may be old when it is counted. So several servers can be elected at once.
 */

#define IS_TRUSTED(l)       (BUG == SuccessorIsTrusted && l == successor)

/* may_elect. An observer has no vote of its own to compare with. */
#define WOULD_ELECT(i, l)   (s[i].is_whole && (!IS_AHEAD(i, l) || !IS_VOTER(i) || IS_TRUSTED(l)))

/* fix_epoch in peer/zab/leader/establish.rs. Of those that have called, j has the latest promise. */
#define IS_BELOW(i, epoch)  (s[i].is_whole && s[i].accepted < epoch)
#define FLOOR               (PROMOTION && BUG != NoEpochFloor -> SOURCE_EPOCHS : 0)
#define NEXT_EPOCH(j)       (MAX(s[j].accepted, FLOOR) + 1)

inline elect(l, j) {
    d_step {
        j < SERVERS && HAS(CANDIDATES, l) && s[l].role == Looking && MAY_STAND(l) &&
        s[j].accepted >= s[l].accepted && NEXT_EPOCH(j) <= LAST_EPOCH &&
        IS_QUORUM(l, THOSE(WOULD_ELECT, l)) && IS_QUORUM(l, THOSE(IS_BELOW, NEXT_EPOCH(j))) ->
        s[l].accepted = NEXT_EPOCH(j);
        s[l].role = Candidate;
        s[l].backers = ONLY(l);
        printf("%d is elected, and proposes epoch %d\n", l, s[l].accepted)
    }
}

/* Each vote carries its sender's committed configuration: `notification` in peer/mod.rs */
#define KNOWS(j, unused)    s[j].is_reconfigured

inline hear_of_reconfig(i) {
    d_step {
        s[i].role == Looking && !s[i].is_reconfigured && THOSE(KNOWS, 0) ->
        s[i].is_reconfigured = true;
        printf("%d takes the new configuration from a vote\n", i)
    }
}

/* ---- The promise: `introduce` and `ack_epoch` in peer/zab/leader/mod.rs, `agree` in learner/sync.rs ---- */

/* Only a voter is bound by a later promise. */
#define IS_BOUND(i, l)      (s[i].accepted > s[l].accepted && (IS_VOTER(i) || HAS(VOTERS(l), i)))

/* `refusal` in peer/zab/leader/dropping.rs */
#define IS_REFUSED(i, l)    (s[i].is_reconfigured && !s[l].is_reconfigured || MUST_WAIT(i, l))

/* peer/zab/leader/admission.rs. The lost server may have promised to follow the joining one. */
#define WOULD_MISS_A_CANDIDATE(i, l) \
    (SERVES(l) && ONLY_OBSERVES(i) && HAS(VOTERS(l), i) && (VOTERS(l) & ~COMMITTED_VOTERS(l) & ~ONLY(i)))
#define MUST_WAIT(i, l) \
    (WOULD_MISS_A_CANDIDATE(i, l) && !(question[ADMISSION].asked == l && IS_CONFIRMED(ADMISSION)))

/* The new connection replaces the old one, and all that was said on it: `link_down` */
inline forget_answers(l, i) {
    s[l].backers = s[l].backers & ~ONLY(i);
    if
    :: BUG != OldAcksCount ->
        s[l].acks_1 = s[l].acks_1 & ~ONLY(i);
        s[l].acks_2 = s[l].acks_2 & ~ONLY(i)
    :: else
    fi;
    for (q : SYNC .. ADMISSION) {
        if
        :: question[q].asked == l -> question[q].confirmed = question[q].confirmed & ~ONLY(i)
        :: else
        fi
    }
}

#define MAY_HAVE_FORGOTTEN(i, l) (s[i].observes && HAS(VOTERS(l), i) && BUG != EmptyDiskWaitsForNothing)
#define REPEATED(i, l, counter) \
    (!s[i].observes && s[i].current == s[l].accepted && (s[l].announced & s[i].log & ZXID(s[l].accepted, counter)) -> ONLY(i) : 0)

/* peer/zab/leader/early_commits.rs. Here the repeated ack counts until the truncation. */
inline settle_return(i, l) {
    s[i].awaits = (BUG == ReturnWaitsForNothing -> 0 : s[l].announced & (MAY_HAVE_FORGOTTEN(i, l) -> s[l].log : s[i].log));
    s[l].acks_1 = s[l].acks_1 | REPEATED(i, l, 1);
    s[l].acks_2 = s[l].acks_2 | REPEATED(i, l, 2)
}

inline connect(i, l) {
    d_step {
        l < SERVERS && s[i].role == Looking && IS_LEADER(l) && !IS_BOUND(i, l) && !IS_REFUSED(i, l) ->
        printf("%d connects to %d in epoch %d\n", i, l, s[l].accepted);
        if
        :: WOULD_MISS_A_CANDIDATE(i, l) -> note(AdmittedByProof, true); close_question(ADMISSION)
        :: else
        fi;
        forget_answers(l, i);
        s[i].role = Connected;
        s[i].leader = l;
        s[i].observes = ONLY_OBSERVES(i);
        settle_return(i, l);
        /* A promise counts once, and only from a whole history. */
        if
        :: s[l].role == Candidate && s[i].is_whole && s[i].accepted < s[l].accepted ->
            if
            :: IS_AHEAD(i, l) && !IS_TRUSTED(l) -> look(i)
            :: else ->
                /* A joining server may not have heard of its vote yet: `promising` in establish.rs */
                if
                :: !s[i].observes || !HAS(COMMITTED_VOTERS(l), i) -> s[l].backers = s[l].backers | ONLY(i)
                :: else
                fi
            fi
        :: else
        fi;
        s[i].accepted = MAX(s[i].accepted, s[l].accepted)
    }
}

/* ---- The new epoch: peer/zab/leader/establish.rs ---- */

inline open_epoch(l) {
    d_step {
        s[l].role == Candidate && IS_QUORUM(l, s[l].backers) ->
        printf("%d has a quorum of promises for epoch %d\n", l, s[l].accepted);
        note(VotesAgain, lost != NOBODY && s[lost].is_whole && s[lost].leader == l &&
                         !IS_QUORUM(l, s[l].backers & ~ONLY(lost)));
        s[l].role = Opening;
        s[l].backers = 0
    }
}

/* It sends NEWLEADER first. So a follower may have the epoch, and a leader that crashes may not. */
inline save_epoch(l) {
    d_step {
        s[l].role == Opening && s[l].current != s[l].accepted ->
        s[l].current = s[l].accepted;
        printf("%d saves epoch %d\n", l, s[l].current)
    }
}

#define LACKS(i, l)         (!CONTAINS(s[i].log, s[l].log))

/* `activate`: its whole history is committed, with any reconfiguration in it. */
inline establish(l) {
    d_step {
        s[l].role == Opening && s[l].current == s[l].accepted && IS_QUORUM(l, s[l].backers | ONLY(l)) ->
        printf("%d is established in epoch %d with history %d\n", l, s[l].current, s[l].log);
        s[l].role = Leading;
        s[l].backers = 0;
        s[l].committed = s[l].log;
        s[l].is_reconfigured = s[l].is_reconfigured || HAS_PROPOSED(l);
        judge_new_leader(l);
        note(SuccessorLeads, l == successor && (events & Handover));
        note(Promotion, PROMOTION && s[l].log < ZXID(SOURCE_EPOCHS, 1) && THOSE(LACKS, l));
        successor = NOBODY
    }
}

/* ---- A learner takes the history: peer/zab/sync.rs and peer/zab/learner/sync.rs ----
 *
 * It can be interrupted after the truncation, after each transaction, and before it saves the epoch.
 */

/* Until a leader is established, its whole history counts as committed. */
#define COMMITTED_BY(l)     (IS_ESTABLISHED(l) -> s[l].committed : s[l].log)
#define SENT_TO(i)          (s[i].observes -> COMMITTED_BY(s[i].leader) : LEADER_OF(i).log)

/* check_role and check_promise in peer/zab/learner/mod.rs. If this fails, it can only leave. */
#define KEEPS_ROLE(i) \
    (s[i].observes == ONLY_OBSERVES(i) && !(IS_VOTER(i) && s[i].accepted > LEADER_OF(i).accepted))

#define GETS_HISTORY(i)     (s[i].role == Connected && LEADER_OF(i).role != Candidate && !s[i].awaits)
#define IS_TRUNCATED(i)     (CONTAINS(SENT_TO(i), s[i].log) || BUG == NoTruncation)

/* It may drop even proposals of this leader that it has acknowledged. They come again. */
inline truncate(i) {
    d_step {
        GETS_HISTORY(i) && !CONTAINS(COMMITTED_BY(s[i].leader), s[i].log) && BUG != NoTruncation ->
        note(Truncation, !CONTAINS(LEADER_OF(i).log, s[i].log));
        s[i].log = s[i].log & COMMITTED_BY(s[i].leader);
        if
        :: BUG != OldAcksCount ->
            LEADER_OF(i).acks_1 = LEADER_OF(i).acks_1 & ~ONLY(i);
            LEADER_OF(i).acks_2 = LEADER_OF(i).acks_2 & ~ONLY(i)
        :: else
        fi;
        printf("%d truncates its history to %d\n", i, s[i].log)
    }
}

inline copy(i) {
    d_step {
        GETS_HISTORY(i) && IS_TRUNCATED(i) && !CONTAINS(s[i].log, SENT_TO(i)) ->
        s[i].log = s[i].log | FIRST_OF(SENT_TO(i) & ~s[i].log);
        printf("%d copies a transaction, and has history %d\n", i, s[i].log)
    }
}

inline take_epoch(i) {
    d_step {
        GETS_HISTORY(i) && IS_TRUNCATED(i) && CONTAINS(s[i].log, SENT_TO(i)) && KEEPS_ROLE(i) ->
        s[i].current = LEADER_OF(i).accepted;
        s[i].role = Synced;
        if
        :: LEADER_OF(i).role == Opening && !s[i].observes -> LEADER_OF(i).backers = LEADER_OF(i).backers | ONLY(i)
        :: else
        fi;
        printf("%d saves epoch %d, and acknowledges NEWLEADER\n", i, s[i].current)
    }
}
