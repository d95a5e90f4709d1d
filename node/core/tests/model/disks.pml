/* An administrator's slips with the disks of three voters and an observer
 * (docs/internals/identity.md).
 *
 * ensemble.pml checks the messages of an election, and how a lost vote comes back. Here each of
 * those is one step, so that the search can afford slips at every moment. Disks 0 to 2 are the
 * voters'. Disk 3 is a twin: a second process with the id of disk 0, beside which that one runs on.
 */

/* Bounds. */
#ifndef EPOCHS
#define EPOCHS 3
#endif
#ifndef WRITES
#define WRITES 2
#endif
#ifndef SLIPS
#define SLIPS 2
#endif
/* 1 if an operator records how far the history has come. */
#ifndef OPERATOR
#define OPERATOR 1
#endif

/* Planted bugs. */
#define ForeignDiskCounts 1
#define TwinsCount 2
#define SeatNeedsNoQuorum 3
#define CopyIsTrusted 4
#define CopiesHearNobody 5
#define FloorIsIgnored 6
#define EmptyVotersIgnoreObservers 7
#define CommitsAreDeleted 8
#ifndef BUG
#define BUG 0
#endif

/* Events that a witness can ask for. */
#define ForeignDisk 1
#define TwinWrites 2
#define CopyLeads 4
#define SetAside 8

mtype = { Whole, Empty, Copied, Foreign };

typedef Disk {
    mtype state = Whole;
    byte epoch;      /* of its history, and of its last promise */
    byte log;        /* a bit for each write */
    byte floor;      /* the position below which it votes for nobody */
    bit generation;  /* of its own seat */
    bit knows;       /* the latest generation of the seat of disk 0 that it has noted */
    bit leads
}

Disk disk[4];
Disk snapshot[3];
bool has_snapshot;
byte observer;      /* its log, all of which it knows to be committed */
byte set_aside;     /* what it keeps of earlier logs */
byte recorded;      /* the operator's position */

/* What only the judge knows. */
byte acknowledged;  /* the writes that every leader must have */
byte observed;      /* the writes that the observer has ever had */
byte epochs, writes, slips, events;

#define ID(d) ((d) % 3)
#define COUNT(log) (((log) & 1) + ((log) >> 1 & 1) + ((log) >> 2 & 1))
#define POSITION(d) (4 * disk[d].epoch + COUNT(disk[d].log))
#define MAX(a, b) ((a) > (b) -> (a) : (b))
#define HAS(log, part) (((log) & (part)) == (part))
#define VOTES(d) (disk[d].state == Whole || disk[d].state == Foreign && BUG == ForeignDiskCounts)
#define IS_SEATED(d, by) (ID(d) != 0 || disk[d].generation >= disk[by].knows || BUG == TwinsCount)
#define ARE_QUORUM(a, b) (ID(a) != ID(b) && VOTES(a) && VOTES(b) && IS_SEATED(a, b) && IS_SEATED(b, a))
#define FLOOR(d) (BUG == FloorIsIgnored -> disk[d].floor : MAX(disk[d].floor, recorded))
#define IS_CURRENT(d) (disk[d].leads && disk[d].epoch == epochs)
#define ALL_LOOK (!disk[0].leads && !disk[1].leads && !disk[2].leads && !disk[3].leads)
#define ALL_ARE(what) (disk[0].state == what && disk[1].state == what && disk[2].state == what)
#define HAS_TWIN (disk[3].state == Whole || disk[1].knows || disk[2].knows)

#define check(holds, words) if :: !(holds) -> printf(words); assert(false) :: else fi

inline note(event) {
#ifdef WITNESS
    events = events | event;
    check(!HAS(events, (WITNESS)), "witnessed\n")
#else
    skip
#endif
}

inline synchronize(learner, leader) {
    disk[learner].epoch = disk[leader].epoch;
    disk[learner].log = disk[leader].log;
    disk[leader].knows = disk[leader].knows | disk[learner].knows;
    disk[learner].leads = 0
}

inline replace(d, new_state, new_epoch, new_log) {
    disk[d].state = new_state;
    disk[d].epoch = new_epoch;
    disk[d].log = new_log;
    disk[d].floor = 0;
    disk[d].leads = 0
}

/* No rule can keep a write whose last copy among the voters the administrator has destroyed. */
inline excuse() {
    acknowledged = acknowledged & (disk[0].log | disk[1].log | disk[2].log | disk[3].log)
}

inline elect(a, b) {
    printf("disk %d leads with disk %d\n", a, b);
    if
    :: disk[a].floor > 0 && a != 3 -> note(CopyLeads)
    :: else
    fi;
    epochs++;
    disk[a].epoch = epochs;
    disk[a].leads = 1;
    synchronize(b, a);
    check(HAS(disk[a].log, acknowledged), "violated: NoWriteIsLost\n")
}

inline write(a, b) {
    printf("disks %d and %d commit a write\n", a, b);
    check(disk[a].epoch == epochs, "violated: NoWriteIsLost\n");
    disk[a].log = disk[a].log | 1 << writes;
    acknowledged = acknowledged | 1 << writes;
    writes++;
    synchronize(b, a);
    if
    :: b == 3 -> note(TwinWrites)
    :: else
    fi
}

inline observe(a) {
    printf("the observer follows disk %d\n", a);
    if
    :: !HAS(disk[a].log, observer) && BUG != CommitsAreDeleted ->
        set_aside = set_aside | observer;
        note(SetAside)
    :: else
    fi;
    observer = disk[a].log;
    observed = observed | observer;
    check(HAS(observer | set_aside, observed), "violated: NoCommitIsDeleted\n")
}

/* One step of disk a, perhaps with disk b. */
inline step(a, b) {
    if
    :: (epochs < EPOCHS && ARE_QUORUM(a, b) && POSITION(a) >= POSITION(b)
        && POSITION(a) >= FLOOR(a) && POSITION(a) >= FLOOR(b)) -> elect(a, b)
    :: (writes < WRITES && disk[a].leads && ARE_QUORUM(a, b) && disk[b].epoch <= disk[a].epoch
        && POSITION(a) >= FLOOR(b)) -> write(a, b)
    :: disk[a].leads && a == b -> printf("disk %d stops leading\n", a); disk[a].leads = 0
    :: IS_CURRENT(a) && a == b -> observe(a)

    /* The twin's seat: the leader notes it, then a follower, and then it is granted. */
    :: (IS_CURRENT(a) && ID(a) != 0 && b == 3 && disk[3].state == Empty && slips < SLIPS
        && !disk[a].knows && !has_snapshot) ->
        printf("a twin of disk 0 asks disk %d for the seat\n", a);
        slips++;
        disk[a].knows = 1
    :: disk[a].leads && disk[a].knows && ARE_QUORUM(a, b) && disk[b].epoch <= disk[a].epoch ->
        printf("disk %d notes the new seat\n", b);
        synchronize(b, a);
        disk[b].knows = 1
    :: (IS_CURRENT(a) && ID(a) != 0 && b == 3 && disk[3].state == Empty && disk[a].knows
        && (disk[3 - a].knows || BUG == SeatNeedsNoQuorum)) ->
        printf("the twin gets the seat\n");
        synchronize(3, a);
        disk[3].state = Whole;
        disk[3].generation = 1;
        disk[3].knows = 1

    /* A copy gets its vote from a leader, or by hearing every voter. */
    :: IS_CURRENT(a) && disk[b].state == Copied ->
        printf("copy %d catches up with disk %d\n", b, a);
        synchronize(b, a);
        disk[b].state = Whole
    :: (a == b && disk[a].state == Copied && (ALL_LOOK || BUG == CopiesHearNobody)
        && disk[0].state != Foreign) ->
        printf("copy %d has heard all voters\n", a);
        disk[a].floor = MAX(POSITION(0), MAX(POSITION(1), POSITION(2)));
        disk[a].floor = (BUG == CopiesHearNobody -> POSITION(a) : disk[a].floor);
        disk[a].state = Whole

    :: a == b && a < 3 && has_snapshot && slips < SLIPS && !ALL_ARE(Empty) ->
        printf("disk %d is restored from copied files\n", a);
        slips++;
        replace(a, (BUG == CopyIsTrusted -> Whole : Copied), snapshot[a].epoch, snapshot[a].log);
        excuse()
    :: else
    fi
}

/* A step that concerns the whole ensemble. Slips with all disks come while there is no twin. */
inline slip() {
    if
    :: !has_snapshot && !HAS_TWIN && ALL_ARE(Whole) && epochs > 0 ->
        printf("the disks are copied\n");
        has_snapshot = true;
        for (d : 0 .. 2) {
            snapshot[d].epoch = disk[d].epoch;
            snapshot[d].log = disk[d].log
        }
    :: slips < SLIPS && !has_snapshot && disk[0].state == Whole ->
        printf("disk 0 is swapped for one of another ensemble\n");
        slips++;
        replace(0, Foreign, EPOCHS + 1, 0);
        excuse();
        note(ForeignDisk)
    :: slips < SLIPS && has_snapshot ->
        printf("all voters are put back to the snapshot, and cannot notice it\n");
        slips = SLIPS;
        for (d : 0 .. 2) {
            recorded = (OPERATOR -> MAX(recorded, POSITION(d)) : 0);
            replace(d, Whole, snapshot[d].epoch, snapshot[d].log)
        }
        if
        :: !OPERATOR -> excuse()
        :: else
        fi
    :: slips < SLIPS && !HAS_TWIN ->
        printf("all voters are emptied\n");
        slips = SLIPS;
        for (d : 0 .. 2) {
            replace(d, Empty, 0, 0)
        }
        acknowledged = acknowledged & observer
    :: ALL_ARE(Empty) && (observer == 0 || BUG == EmptyVotersIgnoreObservers) ->
        printf("the empty voters begin anew\n");
        for (d : 0 .. 2) {
            disk[d].state = Whole
        }
    :: else
    fi;
    d = 0
}

active proctype world() {
    byte one, other, d;
    disk[3].state = Empty;
    do
    :: atomic {
        select(one : 0 .. 3);
        select(other : 0 .. 3);
        step(one, other);
        one = 0;
        other = 0
    }
    :: atomic { slip() }
    od
}
