//! Finds the word that a mistyped one was meant to be.

/// The longest word to compare, because comparing takes time that grows with the length. All known
/// words are shorter.
const WORD_MAX: usize = 64;

/// The known word that is closest to `word`, if it is close enough. Ignores case.
pub fn nearest<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    if word.len() > WORD_MAX {
        return None;
    }
    let word = word.to_lowercase();
    let scored = known
        .into_iter()
        .map(|other| (strsim::levenshtein(&word, &other.to_lowercase()), other));
    let (distance, near) = scored.min()?;
    (distance <= (1 + word.len() / 4).min(4)).then_some(near)
}
