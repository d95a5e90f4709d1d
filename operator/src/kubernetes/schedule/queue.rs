//! Decides which ensemble's pass comes next: one at a time for each, when it is due. Pure: the time
//! is an argument.
//!
//! The most urgent class goes first, and within a class the longest wait. Two rules keep a class
//! from starving the others: it leaves a quarter of the places free, and it overtakes another only
//! a few times in a row.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use kube::ResourceExt;
use tokio::time::Instant;

use super::urgency::Urgency;
use crate::crd::ZooKeeperEnsemble;

/// Identifies an ensemble.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key {
    /// `metadata.namespace`.
    pub namespace: String,
    /// `metadata.name`.
    pub name: String,
}

impl Key {
    /// The key of an ensemble.
    pub(crate) fn of(ensemble: &ZooKeeperEnsemble) -> Self {
        Self {
            namespace: ensemble.namespace().unwrap_or_default(),
            name: ensemble.name_any(),
        }
    }
}

/// The due time of every ensemble. `M` is the memory that each keeps from one pass to the next.
#[derive(Debug)]
pub(crate) struct Queue<M> {
    slots: BTreeMap<Key, Slot<M>>,
    /// Maximum number of concurrent passes.
    places: usize,
    /// The class in which each running pass has begun.
    running: BTreeMap<Key, Urgency>,
    /// How often each class was overtaken since its last turn.
    overtaken: BTreeMap<Urgency, u32>,
}

#[derive(Debug)]
struct Slot<M> {
    due: Instant,
    urgency: Urgency,
    /// No pass before this time, so that events in quick succession are handled together.
    not_before: Instant,
    /// `None` while a pass runs.
    memory: Option<M>,
    /// True if something happened during the running pass.
    again: bool,
}

impl<M: Default> Queue<M> {
    pub(crate) fn new(places: usize) -> Self {
        Self {
            slots: BTreeMap::new(),
            places,
            running: BTreeMap::new(),
            overtaken: BTreeMap::new(),
        }
    }

    /// Notes that something happened to an ensemble, so that its next pass comes soon.
    pub(crate) fn trigger(&mut self, key: Key, now: Instant) {
        let slot = self.slots.entry(key).or_insert_with(|| Slot {
            due: now,
            urgency: Urgency::Routine,
            not_before: now,
            memory: Some(M::default()),
            again: false,
        });
        slot.due = slot.due.min(now.max(slot.not_before));
        slot.again |= slot.memory.is_none();
    }

    /// Sets the class of an ensemble's next passes.
    pub(crate) fn rank(&mut self, key: &Key, urgency: Urgency) {
        if let Some(slot) = self.slots.get_mut(key) {
            slot.urgency = urgency;
        }
    }

    /// Takes the next ensemble, if one is due and there is a place for it.
    pub(crate) fn take(&mut self, now: Instant) -> Option<(Key, Urgency, M)> {
        let due = || self.waiting().filter(|(_, slot)| slot.due <= now);
        let classes: BTreeSet<Urgency> = due().map(|(_, slot)| slot.urgency).collect();
        let is_owed = |it: &&Urgency| self.overtaken.get(*it) >= Some(&OVERTAKEN_MAX);
        let class = *classes.iter().find(is_owed).or(classes.first())?;
        let of_class = due().filter(|(_, slot)| slot.urgency == class);
        let key = of_class.min_by_key(|(_, slot)| slot.due)?.0.clone();
        self.overtaken.remove(&class);
        for other in classes.into_iter().filter(|it| *it > class) {
            *self.overtaken.entry(other).or_default() += 1;
        }
        self.running.insert(key.clone(), class);
        let slot = self.slots.get_mut(&key)?;
        slot.again = false;
        Some((key, class, slot.memory.take()?))
    }

    /// Ends a pass. The next one is due after `pause`, or after `gap` if something happened
    /// meanwhile.
    pub(crate) fn give_back(
        &mut self,
        key: &Key,
        memory: M,
        now: Instant,
        pause: Duration,
        gap: Duration,
    ) {
        self.running.remove(key);
        if let Some(slot) = self.slots.get_mut(key) {
            slot.memory = Some(memory);
            slot.not_before = now + gap;
            slot.due = now + if slot.again { gap.min(pause) } else { pause };
        }
    }

    /// When the next pass is due; `None` if none is scheduled, or none has a place.
    pub(crate) fn due(&self) -> Option<Instant> {
        self.waiting().map(|(_, slot)| slot.due).min()
    }

    /// Removes an ensemble that no longer exists.
    pub(crate) fn forget(&mut self, key: &Key) {
        self.slots.remove(key);
        self.running.remove(key);
    }

    /// The ensembles whose pass can begin once it is due.
    fn waiting(&self) -> impl Iterator<Item = (&Key, &Slot<M>)> {
        let has_place = Urgency::ALL.map(|class| {
            let taken = self.running.values().filter(|it| **it == class).count();
            self.running.len() < self.places && taken < self.places - self.places / 4
        });
        let slots = self.slots.iter();
        slots.filter(move |(_, slot)| slot.memory.is_some() && has_place[slot.urgency as usize])
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.namespace, self.name)
    }
}

/// A class that was overtaken this often goes next.
const OVERTAKEN_MAX: u32 = 4;

#[cfg(test)]
mod tests {
    use super::Urgency::{Degraded, Leaderless, Routine};
    use super::*;

    const PAUSE: Duration = Duration::from_secs(5);
    const GAP: Duration = Duration::from_millis(200);

    fn key(name: &str) -> Key {
        Key {
            namespace: "ns".into(),
            name: name.into(),
        }
    }

    /// Adds ensembles whose names begin with the name of their class.
    fn add(queue: &mut Queue<u32>, count: usize, urgency: Urgency, now: Instant) {
        for key in (0..count).map(|it| key(&format!("{urgency:?}{it}"))) {
            queue.trigger(key.clone(), now);
            queue.rank(&key, urgency);
        }
    }

    /// Runs passes one after the other, and returns the first letters of their ensembles.
    fn order(queue: &mut Queue<u32>, passes: usize, now: Instant, pause: Duration) -> String {
        let pass = |_| {
            let (key, _, memory) = queue.take(now).unwrap();
            queue.give_back(&key, memory, now, pause, pause);
            key.name.chars().next().unwrap()
        };
        (0..passes).map(pass).collect()
    }

    #[test]
    fn those_without_a_leader_go_first_however_long_the_others_have_waited() {
        let (mut queue, now) = (Queue::new(16), Instant::now());
        add(&mut queue, 497, Routine, now);
        add(&mut queue, 1, Degraded, now + PAUSE);
        add(&mut queue, 2, Leaderless, now + PAUSE * 100);
        assert_eq!(order(&mut queue, 5, now + PAUSE * 100, PAUSE), "LLDRR");
    }

    #[test]
    fn ensembles_that_never_find_a_leader_starve_nobody() {
        let (mut queue, now) = (Queue::new(1), Instant::now());
        for class in Urgency::ALL {
            add(&mut queue, 100, class, now);
        }
        assert_eq!(
            order(&mut queue, 18, now, Duration::ZERO),
            "LLLLDR".repeat(3)
        );
    }

    #[test]
    fn slow_passes_of_one_class_leave_places_for_the_others() {
        for (slow, other) in [(Routine, Leaderless), (Leaderless, Degraded)] {
            let (mut queue, now) = (Queue::new(16), Instant::now());
            add(&mut queue, 100, slow, now);
            assert_eq!(std::iter::from_fn(|| queue.take(now)).count(), 12);
            assert_eq!(queue.due(), None, "the loop would spin");
            add(&mut queue, 100, other, now);
            let taken: Vec<_> = std::iter::from_fn(|| queue.take(now)).collect();
            assert_eq!(taken.len(), 4);
            queue.forget(&taken[0].0);
            assert_eq!(queue.take(now).unwrap().1, other);
        }
    }

    #[test]
    fn one_pass_at_a_time_and_what_happens_meanwhile_is_not_lost() {
        let (mut queue, now) = (Queue::<u32>::new(16), Instant::now());
        queue.trigger(key("a"), now);
        let (a, _, memory) = queue.take(now).unwrap();
        queue.trigger(key("a"), now);
        assert_eq!(queue.take(now), None, "a pass runs already");
        queue.give_back(&a, memory + 1, now, PAUSE, GAP);
        assert_eq!(queue.take(now), None, "not before the gap is over");
        assert_eq!(queue.take(now + GAP), Some((key("a"), Routine, 1)));
        queue.give_back(&a, 1, now + GAP, PAUSE, GAP);
        assert_eq!(queue.due(), Some(now + GAP + PAUSE));
    }

    #[test]
    fn the_one_that_has_waited_longest_goes_first() {
        let (mut queue, now) = (Queue::<u32>::new(16), Instant::now());
        queue.trigger(key("b"), now);
        queue.trigger(key("a"), now + GAP);
        let later = now + PAUSE;
        assert_eq!(queue.take(later).unwrap().0, key("b"));
        assert_eq!(queue.take(later).unwrap().0, key("a"));
        assert_eq!(queue.due(), None);
    }

    #[test]
    fn a_trigger_cuts_a_pause_short_but_not_the_gap() {
        let (mut queue, now) = (Queue::<u32>::new(16), Instant::now());
        queue.trigger(key("a"), now);
        let (a, _, memory) = queue.take(now).unwrap();
        queue.give_back(&a, memory, now, PAUSE, GAP);
        queue.trigger(key("a"), now);
        assert_eq!(queue.due(), Some(now + GAP));
        queue.forget(&a);
        assert_eq!(queue.due(), None);
    }
}
