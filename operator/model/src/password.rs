//! Random passwords.

use std::io;

/// Generates a random password, such as the superuser's.
pub fn new_password() -> io::Result<String> {
    let mut random = [0_u8; 24];
    getrandom::fill(&mut random).map_err(io::Error::other)?;
    Ok(hex::encode(random))
}
