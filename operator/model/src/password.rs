//! Passwords: random ones, and those that users have saved.

use std::io;

use crate::wanted::validate::decode;

/// Generates a random password, such as the superuser's.
pub fn new_password() -> io::Result<String> {
    let mut random = [0_u8; 24];
    getrandom::fill(&mut random).map_err(io::Error::other)?;
    Ok(hex::encode(random))
}

/// The password in a file or a Secret, without the byte order mark and the line ending that editors and `echo` add.
pub fn password_of(file: &[u8]) -> String {
    decode(file).trim_end_matches(['\r', '\n']).to_owned()
}

#[test]
fn a_saved_password_is_the_typed_one() {
    for file in [" a b ", " a b \n", "\u{feff} a b \r\n"] {
        assert_eq!(password_of(file.as_bytes()), " a b ");
    }
}
