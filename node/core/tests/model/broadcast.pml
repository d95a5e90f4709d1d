/*
 * An established leader: writes, the reconfiguration, sync and the handover.
 */

/* ---- Proposals: peer/zab/leader/broadcast.rs and peer/zab/proposals.rs ---- */

#define OWN(l, counter)     ZXID(s[l].accepted, counter)
#define OUTSTANDING(l)      (s[l].log & ~s[l].committed)
#define NEXT_ZXID(l)        (s[l].log & OWN(l, 1) -> OWN(l, 2) : OWN(l, 1))
#define MAY_PROPOSE(l)      (s[l].role == Leading && SERVES(l) && !(s[l].log & OWN(l, 2)))

inline propose_write(l) {
    d_step {
        writes < WRITES && MAY_PROPOSE(l) ->
        writes++;
        printf("%d proposes write %d\n", l, NEXT_ZXID(l));
        s[l].log = s[l].log | NEXT_ZXID(l)
    }
}

/* member/prep/reconfig.rs also wants both quorums connected. They may be gone a moment later. */
inline propose_reconfig(l) {
    d_step {
        NEW_VOTERS != OLD_VOTERS && !reconfig && MAY_PROPOSE(l) ->
        reconfig = NEXT_ZXID(l);
        printf("%d proposes the reconfiguration as %d\n", l, reconfig);
        s[l].log = s[l].log | reconfig
    }
}

#define IS_ACTIVE(i)        (s[i].role == Synced && IS_ESTABLISHED(s[i].leader) && KEEPS_ROLE(i))

/* A learner reads all that its leader has sent so far: UPTODATE, proposals, commits and pings. */
inline read_all(i) {
    s[i].log = s[i].log | SENT_TO(i);
    s[i].is_reconfigured = s[i].is_reconfigured || LEADER_OF(i).is_reconfigured;
    if
    :: i == lost && IS_RECOVERING -> is_restored = true; is_served = true
    :: else
    fi
}

#define ACK(i, counter)     (OUTSTANDING(s[i].leader) & OWN(s[i].leader, counter) -> ONLY(i) : 0)

/* peer/zab/learner/mod.rs. An observer's answers count for nothing. */
inline catch_up(i) {
    d_step {
        IS_ACTIVE(i) ->
        read_all(i);
        if
        :: !s[i].observes ->
            LEADER_OF(i).acks_1 = LEADER_OF(i).acks_1 | ACK(i, 1);
            LEADER_OF(i).acks_2 = LEADER_OF(i).acks_2 | ACK(i, 2);
            for (q : SYNC .. ADMISSION) {
                if
                :: question[q].asked == s[i].leader -> question[q].confirmed = question[q].confirmed | ONLY(i)
                :: else
                fi
            }
        :: else
        fi;
        printf("%d hears %d, answers, and has history %d\n", i, s[i].leader, s[i].log)
    }
}

/* take_committable: in order, and by the configurations of this moment. */
#define OLDEST(l)           FIRST_OF(OUTSTANDING(l))
#define ACKS(l)             ((OLDEST(l) == OWN(l, 1) -> s[l].acks_1 : s[l].acks_2) | ONLY(l))

inline commit(l) {
    d_step {
        SERVES(l) && OUTSTANDING(l) && IS_QUORUM(l, ACKS(l)) ->
        printf("%d commits %d\n", l, OLDEST(l));
        if
        :: OLDEST(l) == reconfig -> s[l].is_reconfigured = true; note(Reconfiguration, true)
        :: else -> note(CommittedWrite, true)
        fi;
        s[l].committed = s[l].committed | OLDEST(l);
        s[l].announced = s[l].announced & OUTSTANDING(l);
        for (k : 0 .. SERVERS - 1) {
            s[k].awaits = (s[k].leader == l -> s[k].awaits & OUTSTANDING(l) : s[k].awaits)
        }
        s[l].acks_1 = 0;
        s[l].acks_2 = (OUTSTANDING(l) -> s[l].acks_2 : 0);
        judge_commit(l)
    }
}

/*
 * peer/zab/leader/early_commits.rs. The follower reads FLUSHED, and answers its client. Its ack
 * arrives only with a later `catch_up`, or never.
 */
#define MAY_ANNOUNCE(l, i) \
    (SERVES(l) && OUTSTANDING(l) && \
     (HAS_PROPOSED(l) -> BUG == AnnouncedInReconfig && IS_MAJORITY(ONLY(l) | ONLY(i), OLD_VOTERS) : \
                         IS_QUORUM(l, ONLY(l) | ONLY(i)) || BUG == AnyFollowerCommits))

inline commit_early(i) {
    d_step {
        IS_ACTIVE(i) && !s[i].observes && MAY_ANNOUNCE(s[i].leader, i) ->
        read_all(i);
        LEADER_OF(i).announced = OUTSTANDING(s[i].leader);
        printf("%d commits history %d early\n", i, s[i].log);
        note(EarlyCommit, true);
        judge_history(s[i].leader, s[i].log)
    }
}

/* ---- sync: `answer_later` and `answer_questions` in member/leading.rs ----
 *
 * The answer travels behind the leader's commits, so the client's server has those by then.
 */

inline ask_sync(l) {
    d_step {
        SYNCS && SERVES(l) && question[SYNC].asked == NOBODY ->
        ask(SYNC, l);
        sync_must_see = truth;
        printf("%d gets a sync\n", l)
    }
}

inline answer_sync(l) {
    d_step {
        question[SYNC].asked == l && IS_DUE(SYNC) && (IS_CONFIRMED(SYNC) || BUG == SyncAsksNoQuorum) ->
        printf("%d answers the sync with history %d\n", l, s[l].committed);
        require(SyncIsFresh, CONTAINS(s[l].committed, sync_must_see));
        note(AnsweredSync, sync_must_see != 0);
        close_question(SYNC)
    }
}

/* ---- The handover: peer/zab/leader/succession.rs ----
 *
 * The others make way for the successor only until a timeout, which may come at once. So no rule
 * of the election mentions it. If the notice never reaches the successor, that is `leave`.
 */

#define MAY_SUCCEED(i)      (IS_ACTIVE(i) && (!s[i].observes || BUG == ObserverSucceeds))

/* may_hand_over_to. From here on the leader proposes nothing, but still commits. */
inline resign_for(i) {
    d_step {
        HANDOVERS && successor == NOBODY && MAY_SUCCEED(i) && LEADER_OF(i).role == Leading &&
        SERVES(s[i].leader) && !HAS_PROPOSED(s[i].leader) && HAS(VOTERS(s[i].leader), i) ->
        successor = i;
        LEADER_OF(i).role = Resigning;
        printf("%d resigns in favour of %d\n", s[i].leader, i)
    }
}

#define OUTVOTES(j, i)      (s[j].accepted <= s[i].current && IS_AHEAD(j, i))

/* announce_stop, with or without outstanding proposals. The notice is the last packet. */
inline hand_over(l) {
    d_step {
        s[l].role == Resigning && successor != NOBODY && s[successor].leader == l && MAY_SUCCEED(successor) ->
        if
        :: BUG != NoticeOvertakes -> read_all(successor)
        :: else
        fi;
        printf("%d reads that it is the successor, and has history %d\n", successor, s[successor].log);
        require(SuccessorCanWin, MAY_STAND(successor) && !THOSE(OUTVOTES, successor));
        note(Handover, true);
        look(successor);
        look(l)
    }
}
