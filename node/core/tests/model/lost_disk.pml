/*
 * Voting after a lost disk: peer/core/history_state.rs and peer/zab/learner/question.rs
 *
 * The server has forgotten its acks and its promises. It observes until a leader has sent it
 * everything, and either the other voters' words or the leader's proof show that nobody relies on
 * a forgotten promise.
 */

/* Any server, in any role. It starts again with the list of voters that it began with. */
inline lose_disk(i) {
    d_step {
        HAS(LOST_DISK, i) && lost == NOBODY ->
        printf("%d loses its disk\n", i);
        look(i);
        lost = i;
        s[i].log = 0;
        s[i].accepted = 0;
        s[i].current = 0;
        s[i].is_reconfigured = false;
        s[i].is_whole = (BUG == EmptyDiskVotes)
    }
}

/* mark_whole. It connects again, as a voter. */
inline vote_again() {
    s[lost].is_whole = true;
    look(lost);
    close_question(ADMISSION);
    /* From here on, nobody asks whom the others follow. */
    for (k : 0 .. SERVERS - 1) {
        if
        :: s[k].role == Stranded -> s[k].role = Looking; s[k].leader = NOBODY
        :: else
        fi
    }
    forget_recovery()
}

/* ---- The first way: every other voter says so ---- */

/* note_role. A leader's word changes nothing that matters here. */
inline give_word(j) {
    d_step {
        WORDS && IS_RECOVERING && j != lost && !IS_LEADER(j) ->
        if
        :: ONLY_OBSERVES(j) ->
            printf("%d tells %d that it has no vote\n", j, lost);
            if
            :: !HAS(forgetful, j) -> forget_words()
            :: else
            fi;
            forgetful = forgetful | ONLY(j)
        :: else ->
            forgetful = forgetful & ~ONLY(j);
            word[j].is_heard = true;
            word[j].is_reconfigured = s[j].is_reconfigured;
            word[j].follows = s[j].leader;
            /* A follower reports the epoch in its last vote, which may lag. 0 is the worst case. */
            word[j].epoch = (s[j].role == Looking -> s[j].current : 0);
            if
            :: s[j].role == Looking -> printf("%d tells %d that it is looking, in epoch %d\n", j, lost, s[j].current)
            :: else -> printf("%d tells %d that it follows %d\n", j, lost, s[j].leader)
            fi
        fi
    }
}

/* needs_no_promise and is_free. The server that has lost its disk may vote again once no voter can
   rely on a promise that it has forgotten. A voter cannot if it has agreed to no later epoch, and
   follows nobody but l. The leader l may be NOBODY. */
#define NEEDS_NO_PROMISE(j, l) \
    (j == l || word[j].is_heard && \
     (word[j].epoch <= s[lost].current || BUG == AnyEpochWillDo) && \
     (word[j].follows == NOBODY || word[j].follows == l || BUG == AnyLeaderWillDo) && \
     (word[j].is_reconfigured || !s[lost].is_reconfigured))
#define FOLLOWS(j, l)       (l != NOBODY && (j == l || word[j].follows == l))
#define IS_FREE(l) \
    (CONTAINS(THOSE(NEEDS_NO_PROMISE, l) | forgetful | ONLY(lost), VOTERS(lost)) && \
     (!(forgetful & VOTERS(lost)) || IS_QUORUM(lost, THOSE(FOLLOWS, l))))

/* restore_by_leader. Nobody asks former voters, so after a reconfiguration this only ends the wait. */
inline trust_words(i) {
    d_step {
        i == lost && is_served && (IS_FREE(s[i].leader) || BUG == HistorySuffices) ->
        if
        :: s[i].is_reconfigured -> may_ask_early = true; printf("%d need not wait to ask its leader\n", i)
        :: else -> printf("%d votes again, by the others' words\n", i); note(FreedByWords, true); vote_again()
        fi
    }
}

/* restore_without_leader. After a reconfiguration, only if the others cannot elect one. */
inline trust_words_without_leader(i) {
    d_step {
        i == lost && is_restored && s[i].role == Looking && IS_FREE(NOBODY) &&
        !(s[i].is_reconfigured && IS_QUORUM(i, ~ONLY(i))) ->
        printf("%d votes again, without a leader\n", i);
        note(FreedWithoutLeader, true);
        vote_again()
    }
}

/* ---- The second way: the leader proves it ----
 *
 * The model has no clock. It assumes what twice initLimit is there to ensure: by then, each
 * candidate that had the forgotten promise has opened its epoch or given up (`establish_by`).
 */

#define RELIES_ON(l, i)     (s[l].role == Candidate && l != i && HAS(s[l].backers, i))
#define WAIT_IS_OVER        (!THOSE(RELIES_ON, lost) || BUG == AsksWithoutWaiting)

inline ask_for_proof(i) {
    d_step {
        i == lost && is_served && IS_ACTIVE(i) && SERVES(s[i].leader) &&
        question[PROOF].asked == NOBODY && (WAIT_IS_OVER || may_ask_early) ->
        ask(PROOF, s[i].leader);
        printf("%d asks %d for proof\n", i, s[i].leader)
    }
}

inline get_proof(i) {
    d_step {
        i == lost && IS_DUE(PROOF) && (IS_CONFIRMED(PROOF) || BUG == ProofAsksNoQuorum) ->
        read_all(i);
        printf("%d votes again, by its leader's proof\n", i);
        note(FreedByProof, true);
        vote_again()
    }
}

/* must_wait in peer/zab/leader/admission.rs: the same proof, which `connect` waits for. */
inline ask_for_admission(l) {
    d_step {
        IS_RECOVERING && s[lost].role == Looking && WOULD_MISS_A_CANDIDATE(lost, l) &&
        question[ADMISSION].asked == NOBODY && WAIT_IS_OVER ->
        ask(ADMISSION, l);
        printf("%d has kept %d waiting for long enough, and pings\n", l, lost)
    }
}
