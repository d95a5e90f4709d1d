//! Logs after crashes and corruption.

use std::fs;
use std::path::PathBuf;

use node::storage::StorageError;
use node::storage::files::Dir;
use node::storage::log_reader::LogReader;
use node::storage::txn_log::{LogOptions, TxnLog};
use node_core::zxid::Zxid;

use super::{PLAIN, empty_dir, txn, write, zxids};

/// Writes three records. Returns the file's path, its bytes, and the end of each record.
fn three_records(dir: &Dir) -> (PathBuf, Vec<u8>, Vec<u64>) {
    drop(write(dir, PLAIN, 1, 3));
    let path = dir.join("log.1");
    let whole = fs::read(&path).unwrap();
    let records = LogReader::open(dir, Zxid::ZERO).unwrap();
    let ends = records.map(|record| record.unwrap().end).collect();
    (path, whole, ends)
}

#[test]
fn a_log_cut_at_any_byte_of_its_last_records_recovers_to_the_last_whole_one() {
    let (_temporary, dir) = empty_dir();
    let (path, whole, ends) = three_records(&dir);
    for zero_tail in [0, 1, 5000] {
        for cut in 0..=whole.len() {
            let mut image = whole[..cut].to_vec();
            if zero_tail > 0 {
                image.resize(whole.len() + zero_tail, 0);
            }
            fs::write(&path, &image).unwrap();
            let wanted: Vec<i64> = (1..=3)
                .filter(|zxid| ends[*zxid as usize - 1] <= cut as u64)
                .collect();
            assert_eq!(
                zxids(&dir).unwrap(),
                wanted,
                "cut at {cut}, {zero_tail} zeros"
            );
            let next = wanted.len() as i64 + 1;
            drop(write(&dir, PLAIN, next, next));
            assert_eq!(
                zxids(&dir).unwrap(),
                (1..=next).collect::<Vec<_>>(),
                "cut at {cut}, then appended"
            );
            if next > 1 {
                fs::remove_file(dir.join(format!("log.{next:x}"))).unwrap();
            }
        }
    }
}

#[test]
fn a_flipped_bit_anywhere_before_the_last_record_is_found() {
    let (_temporary, dir) = empty_dir();
    let (path, whole, ends) = three_records(&dir);
    for at in (0..4).chain(16..ends[1] as usize) {
        for bit in 0..8 {
            let mut image = whole.clone();
            image[at] ^= 1 << bit;
            fs::write(&path, &image).unwrap();
            let error = zxids(&dir).expect_err(&format!("bit {bit} of byte {at}"));
            assert!(matches!(error, StorageError::LogDamaged { .. }), "{error}");
            assert!(TxnLog::open(&dir, PLAIN).is_err(), "bit {bit} of byte {at}");
            assert_eq!(
                fs::read(&path).unwrap(),
                image,
                "a damaged log is left as it is"
            );
        }
    }
}

#[test]
fn a_rotten_last_record_is_not_taken_for_an_unflushed_one() {
    let (_temporary, dir) = empty_dir();
    drop(write(&dir, PLAIN, 1, 3));
    let path = dir.join("log.1");
    let mut image = fs::read(&path).unwrap();
    let at = image.len() - 5;
    image[at] ^= 4;
    fs::write(&path, &image).unwrap();
    let message = zxids(&dir).unwrap_err().to_string();
    assert!(
        message.contains("though every block of the record was written"),
        "{message}"
    );
}

/// This happens with a large `jute.maxbuffer`. All servers write such a record at the same time. If
/// a power failure left all of them with a damaged log, none could lead.
#[test]
fn a_large_record_that_was_never_flushed_is_the_end_of_the_log_wherever_it_was_torn() {
    const BODY: usize = 33 << 20;
    let (_temporary, dir) = empty_dir();
    let mut log = write(&dir, PLAIN, 1, 1);
    let path = dir.join("log.1");
    let begin = fs::read(&path).unwrap().len();
    log.append(Zxid(2), &txn(2, &vec![0xab; BODY]));
    log.flush().unwrap();
    let whole = fs::read(&path).unwrap();
    assert_eq!(zxids(&dir).unwrap(), [1, 2]);
    for unwritten in [begin..512, BODY - 512..BODY] {
        let mut torn = whole.clone();
        torn[unwritten.clone()].fill(0);
        fs::write(&path, &torn).unwrap();
        assert_eq!(zxids(&dir).unwrap(), [1], "without {unwritten:?}");
    }
}

/// Both records are flushed together, and all servers do so at the same time.
#[test]
fn a_small_record_that_was_torn_before_a_large_one_is_the_end_of_the_log() {
    let (_temporary, dir) = empty_dir();
    let flushes = LogOptions {
        force_sync: true,
        ..PLAIN
    };
    let mut log = write(&dir, flushes, 1, 1);
    log.append(Zxid(2), &txn(2, &[0xab; 2000]));
    log.append(Zxid(3), &txn(3, &vec![0xab; 33 << 20]));
    log.flush().unwrap();
    let path = dir.join("log.1");
    let mut torn = fs::read(&path).unwrap();
    torn[1024..1536].fill(0);
    fs::write(&path, &torn).unwrap();
    assert_eq!(zxids(&dir).unwrap(), [1]);
}

#[test]
fn a_zeroed_block_in_the_middle_is_damage_that_names_its_place() {
    let (_temporary, dir) = empty_dir();
    let reserve = LogOptions {
        preallocate_bytes: 1 << 20,
        ..PLAIN
    };
    let log = write(&dir, reserve, 1, 200);
    let path = dir.join("log.1");
    let mut image = fs::read(&path).unwrap();
    assert_eq!(
        image.len(),
        (1 << 20) + 16,
        "space is reserved by whole steps"
    );
    image[4096..8192].fill(0);
    fs::write(&path, &image).unwrap();
    let error = zxids(&dir).unwrap_err();
    let StorageError::LogDamaged {
        path: found,
        offset,
        last,
        ..
    } = &error
    else {
        panic!("{error}")
    };
    assert_eq!(found, &path);
    assert!((4000..=4096).contains(offset), "{error}");
    assert!(
        last.0 > 10 && error.to_string().contains("whole record"),
        "{error}"
    );
    drop(log);
}

#[test]
fn a_broken_end_of_an_older_file_is_damage_unless_the_next_file_goes_on_there() {
    let (_temporary, dir) = empty_dir();
    drop(write(&dir, PLAIN, 1, 3));
    drop(write(&dir, PLAIN, 4, 6));
    let path = dir.join("log.1");
    let whole = fs::read(&path).unwrap();
    let third = LogReader::open(&dir, Zxid::ZERO)
        .unwrap()
        .nth(1)
        .unwrap()
        .unwrap()
        .end as usize;
    fs::write(&path, &whole[..third + 9]).unwrap();
    assert!(
        matches!(zxids(&dir), Err(StorageError::LogDamaged { .. })),
        "transaction 3 is gone"
    );
    let mut image = whole.clone();
    image.extend_from_slice(&whole[third..third + 9]);
    fs::write(&path, &image).unwrap();
    assert_eq!(
        zxids(&dir).unwrap(),
        [1, 2, 3, 4, 5, 6],
        "Apache leaves an unflushed end behind"
    );
}

/// A client may store any bytes. The power fails while the file grows.
#[test]
fn a_torn_record_whose_data_looks_like_a_log_is_the_end_of_the_log() {
    let (_temporary, dir) = empty_dir();
    let flushes = LogOptions {
        force_sync: true,
        ..PLAIN
    };
    let mut log = write(&dir, flushes, 1, 1);
    let path = dir.join("log.1");
    let mut data = fs::read(&path).unwrap();
    data.resize(8000, 0xab);
    log.append(Zxid(2), &txn(2, &data));
    log.flush().unwrap();
    let whole = fs::read(&path).unwrap();
    fs::write(&path, &whole[..4096]).unwrap();
    assert_eq!(zxids(&dir).unwrap(), [1]);
}
