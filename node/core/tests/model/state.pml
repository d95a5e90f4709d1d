/*
 * What the servers know, and the words in which the rules speak of it.
 */

/* ---- Sets of servers: one bit for each ---- */

#define NOBODY        7
#define ONLY(i)       (1 << (i))
#define HAS(set, i)   (((set) >> (i)) & 1)
#define SIZE(set)     (HAS(set, 0) + HAS(set, 1) + HAS(set, 2) + HAS(set, 3) + HAS(set, 4))

/* The servers for which test(server, argument) holds. */
#if SERVERS == 3
#define THOSE(test, x) (test(0, x) | test(1, x) << 1 | test(2, x) << 2)
#elif SERVERS == 4
#define THOSE(test, x) (test(0, x) | test(1, x) << 1 | test(2, x) << 2 | test(3, x) << 3)
#else
#define THOSE(test, x) (test(0, x) | test(1, x) << 1 | test(2, x) << 2 | test(3, x) << 3 | test(4, x) << 4)
#endif

/* ---- Histories: one bit for each zxid ----
 *
 * An epoch has room for two transactions. Later zxids have higher bits, so of two histories the
 * greater number ends later, `a & b` is what they share, and `a | zxid` appends.
 */

#define ZXID(epoch, counter)  (1 << (2 * (epoch) + (counter) - 3))    /* In a printed run, 1.1 is 1, 1.2 is 2, 2.1 is 4. */
#define FIRST_OF(history)     ((history) & -(history))
#define CONTAINS(all, part)   (((all) & (part)) == (part))
#define EXTENDS(long, short)  (CONTAINS(long, short) && ((long) == (short) || FIRST_OF((long) ^ (short)) > (short)))
#define MAX(a, b)             ((a) > (b) -> (a) : (b))

/* ---- A server ----
 *
 *               ┌─ elect ─► Candidate ─ open_epoch ─► Opening ─ establish ─► Leading ─ resign ─► Resigning
 *     Looking ──┤
 *               └─ connect ─► Connected ─ truncate, copy, take_epoch ─► Synced
 *
 * Every role can end at any time. A Synced learner whose leader has left is Stranded until it notices.
 */

mtype:Role = { Looking, Candidate, Opening, Leading, Resigning, Connected, Synced, Stranded };

typedef Server {
    /* On disk: peer/core/mod.rs */
    unsigned log : 12;
    unsigned accepted : 3;      /* The last epoch that it has promised to follow. A leader's own epoch. */
    unsigned current : 3;       /* The epoch of its history. */
    bit is_whole;               /* False from the loss of its disk until it may vote again. */
    bit is_reconfigured;        /* True if it knows that NEW_VOTERS are committed. */

    /* As a learner: peer/zab/learner/mod.rs */
    unsigned leader : 3 = NOBODY;
    bit observes;               /* Fixed for one connection. */
    unsigned awaits : 12;       /* What its leader must commit before it sends the history. */

    /* As a leader: peer/zab/leader/mod.rs. An answer stays here when its sender has left. */
    unsigned committed : 12;
    unsigned announced : 12;    /* The uncommitted proposals that a follower may have committed early. */
    unsigned backers : 5;       /* Candidate: who has promised. Opening: who has the history. */
    unsigned acks_1 : 5;        /* Who has acknowledged the first proposal of the epoch, */
    unsigned acks_2 : 5;        /* and the second. */

    mtype:Role role = Looking
};

Server s[SERVERS];

byte writes;                    /* How many were proposed. */
short reconfig;                 /* The zxid of the reconfiguration, once it is proposed. */
byte successor = NOBODY;        /* From a request to hand over until the next leader is established. */
short promoted_at;              /* standby.promoteAt */

#define IS_ESTABLISHED(l)   (s[l].role == Leading || s[l].role == Resigning)
#define IS_LEADER(l)        (s[l].role == Candidate || s[l].role == Opening || IS_ESTABLISHED(l))
#define IS_LINKED(i)        (s[i].role == Connected || s[i].role == Synced)
#define LEADER_OF(i)        s[s[i].leader]

/* The order of votes, without the ids: peer/election/vote.rs */
#define IS_AHEAD(i, j) \
    (s[i].current > s[j].current || s[i].current == s[j].current && s[i].log > s[j].log)

/* ---- Quorums, as server i sees them: quorum/configs.rs ----
 *
 * While a reconfiguration is in its log and not known to be committed, both lists count.
 * A server that is in neither is an observer.
 */

#define HAS_PROPOSED(i)     (!s[i].is_reconfigured && (s[i].log & reconfig) != 0)
#define COMMITTED_VOTERS(i) (s[i].is_reconfigured -> NEW_VOTERS : OLD_VOTERS)
#define LAST_SEEN_VOTERS(i) (s[i].is_reconfigured || (s[i].log & reconfig) -> NEW_VOTERS : OLD_VOTERS)
#define VOTERS(i)           (COMMITTED_VOTERS(i) | LAST_SEEN_VOTERS(i))

#define IS_MAJORITY(set, voters) (2 * SIZE((set) & (voters)) > SIZE(voters))
#define IS_QUORUM(i, set) \
    ((s[i].is_reconfigured || IS_MAJORITY(set, OLD_VOTERS)) && \
     (!s[i].is_reconfigured && (!HAS_PROPOSED(i) || BUG == OldQuorumSuffices) || IS_MAJORITY(set, NEW_VOTERS)))

/* ---- Who takes part: peer/core/mod.rs and peer/core/standby.rs ---- */

#define IS_VOTER(i)         HAS(VOTERS(i), i)
#define ONLY_OBSERVES(i)    (!IS_VOTER(i) || !s[i].is_whole)

/* An epoch without transactions counts with its start, which is after all earlier zxids. */
#define POSITION(i)         MAX(s[i].log, (s[i].current > 0 -> ZXID(s[i].current, 1) - 1 : 0))
#define MAY_STAND(i) \
    (!ONLY_OBSERVES(i) && (!PROMOTION || POSITION(i) >= promoted_at || BUG == ShortStandbyLeads))

/* A leader that has committed its own removal resigns. What it has sent by then still arrives. */
#define SERVES(l)           (IS_ESTABLISHED(l) && IS_VOTER(l))

/* ---- Questions that a leader answers only through a quorum: peer/zab/leader/rounds.rs ---- */

#define SYNC       0            /* A client's. */
#define PROOF      1            /* That of a server that has lost its disk. */
#define ADMISSION  2            /* The leader's own, before it admits that server in a reconfiguration. */

typedef Question {
    unsigned asked : 3 = NOBODY;    /* The leader. */
    unsigned confirmed : 5;         /* Who has answered a ping that was sent after the question. */
    unsigned awaits : 12            /* What the leader had proposed by then. */
};

Question question[3];

/* ---- The server that has lost its disk: peer/core/history_state.rs ---- */

/* The last statement of a server that does not lead. It may be out of date. */
typedef Word {
    bit is_heard;
    bit is_reconfigured;
    unsigned epoch : 3;
    unsigned follows : 3 = NOBODY
};

byte lost = NOBODY;
Word word[SERVERS];
byte forgetful;                 /* Those that have said that they have no vote themselves. */
bit is_restored;                /* True once an established leader has sent it everything. */
bit is_served;                  /* True if its present leader has. */
bit may_ask_early;              /* True if the words have ended its wait. */

#define IS_RECOVERING       (lost != NOBODY && !s[lost].is_whole)

/* Loop counters. Between steps they hold the value at which a loop ends, so they add no states. */
byte k = SERVERS, q = ADMISSION + 1;
