//! The encoding of `multi` and `multiRead` (docs/internals/protocol.md §1.7).

use bytes::{Bytes, BytesMut};

use super::{CreateMode, CreateRequest, Kind, Names, OpCode, Request, Response};
use crate::jute::{DecodeError, Jute, Reader};
use crate::limits::LEVELS_PER_OPERATION;
use crate::proto::code::ErrorCode;
use crate::proto::data::Stat;
use crate::record;

record! {
    /// The header of each operation and result.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub struct MultiHeader {
        /// The number of the operation; −1 for an error and at the end.
        pub op: i32,
        /// True only in the closing header.
        pub done: bool,
        /// The error code of a result, otherwise −1.
        pub err: i32,
    }
}

/// The closing header.
pub const END: MultiHeader = MultiHeader {
    op: -1,
    done: true,
    err: -1,
};

/// Reads the operations up to the closing header.
pub fn read_ops(input: &mut Reader, kind: Kind) -> Result<Vec<Request>, DecodeError> {
    let mut ops = Vec::new();
    loop {
        let header: MultiHeader = input.read()?;
        if header.done {
            return Ok(ops);
        }
        let op = OpCode::from_number(header.op)
            .filter(|op| op.fits_multi(kind))
            .ok_or(DecodeError::Value {
                what: "the type of an operation in a multi",
                value: header.op.into(),
            })?;
        let mut request = Request::read(op, input)?;
        if let Request::Create(create) = &mut request {
            fit_mode(create)?;
        }
        input.count_operations(weight(&request))?;
        ops.push(request);
    }
}

/// Makes operation and mode match. In a multi, the mode decides what is created; a time to live
/// without a TTL mode is ignored.
fn fit_mode(create: &mut CreateRequest) -> Result<(), DecodeError> {
    let mode = CreateMode::from_flags(create.flags);
    let is_ttl = mode.is_some_and(CreateMode::is_ttl);
    if create.op == OpCode::CreateTtl && !is_ttl {
        (create.op, create.ttl) = (OpCode::Create, -1);
        create.flags = mode.map_or(CreateMode::Persistent as i32, |_| create.flags);
    } else if create.op != OpCode::CreateTtl && (is_ttl || mode.is_none()) {
        return Err(DecodeError::Value {
            what: "the flags of a create in a multi",
            value: create.flags.into(),
        });
    }
    if mode == Some(CreateMode::Container) && create.op != OpCode::CreateIfNotExists {
        create.op = OpCode::CreateContainer;
    }
    Ok(())
}

/// The number of times that an operation counts towards the limit.
fn weight(op: &Request) -> usize {
    let path = op.path().unwrap_or_default();
    1 + path.bytes().filter(|byte| *byte == b'/').count() / LEVELS_PER_OPERATION
}

/// Appends the operations and the closing header.
pub fn write_ops(ops: &[Request], out: &mut BytesMut) {
    for op in ops {
        MultiHeader {
            op: op.op() as i32,
            done: false,
            err: -1,
        }
        .write(out);
        op.encode(out);
    }
    END.write(out);
}

/// The result of one operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MultiResult {
    /// `create`.
    Create(String),
    /// `create2`, `createContainer`, `createTTL`.
    Create2(String, Stat),
    /// `delete`.
    Delete,
    /// `setData`.
    SetData(Stat),
    /// `check`.
    Check,
    /// `getData`.
    GetData(Option<Bytes>, Stat),
    /// `getChildren`.
    GetChildren(Names),
    /// Any other read, which only ClickHouse sends.
    Read(OpCode, Box<Response>),
    /// It failed, or another operation did.
    Error(ErrorCode),
    /// This read has failed; see [`name_errors`].
    Failed(OpCode, ErrorCode),
}

/// Makes the errors in the reply to a `multiRead` name their operations. ClickHouse's client
/// understands only this form, and Java's only the other.
pub fn name_errors(request: &Request, response: &mut Response) {
    let (Request::MultiRead(ops), Response::Multi(results)) = (request, response) else {
        return;
    };
    for (op, result) in ops.iter().zip(results) {
        if let MultiResult::Error(code) = *result {
            *result = MultiResult::Failed(op.op(), code);
        }
    }
}

/// The results of a multi end with a closing header, instead of beginning with their number.
impl Jute for Vec<MultiResult> {
    const MIN_LEN: usize = MultiHeader::MIN_LEN;
    fn read(input: &mut Reader) -> Result<Self, DecodeError> {
        read_results(input)
    }
    fn write(&self, out: &mut BytesMut) {
        write_results(self, out);
    }
}

/// Appends the header of a result that is no error.
pub fn write_success(op: OpCode, out: &mut BytesMut) {
    MultiHeader {
        op: op as i32,
        done: false,
        err: 0,
    }
    .write(out);
}

/// Appends the result of an operation that has failed.
pub fn write_error(code: ErrorCode, out: &mut BytesMut) {
    write_failure(OpCode::Error, code, out);
    code.0.write(out);
}

/// Appends the header of a result that is an error.
pub fn write_failure(op: OpCode, code: ErrorCode, out: &mut BytesMut) {
    MultiHeader {
        op: op as i32,
        done: false,
        err: code.0,
    }
    .write(out);
}

/// Appends the results and the closing header.
pub fn write_results(results: &[MultiResult], out: &mut BytesMut) {
    for result in results {
        match result {
            MultiResult::Create(path) => {
                write_success(OpCode::Create, out);
                path.write(out);
            }
            MultiResult::Create2(path, stat) => {
                write_success(OpCode::Create2, out);
                path.write(out);
                stat.write(out);
            }
            MultiResult::Delete => write_success(OpCode::Delete, out),
            MultiResult::SetData(stat) => {
                write_success(OpCode::SetData, out);
                stat.write(out);
            }
            MultiResult::Check => write_success(OpCode::Check, out),
            MultiResult::GetData(data, stat) => {
                write_success(OpCode::GetData, out);
                data.write(out);
                stat.write(out);
            }
            MultiResult::GetChildren(names) => {
                write_success(OpCode::GetChildren, out);
                names.write(out);
            }
            MultiResult::Read(op, response) => {
                write_success(*op, out);
                response.encode(out);
            }
            MultiResult::Error(code) => write_error(*code, out),
            MultiResult::Failed(op, code) => write_failure(*op, *code, out),
        }
    }
    END.write(out);
}

/// Reads the results up to the closing header.
pub fn read_results(input: &mut Reader) -> Result<Vec<MultiResult>, DecodeError> {
    let mut results = Vec::new();
    loop {
        let header: MultiHeader = input.read()?;
        if header.done {
            return Ok(results);
        }
        results.push(match OpCode::from_number(header.op) {
            Some(op) if header.err != 0 && op.fits_multi(Kind::Read) => {
                MultiResult::Failed(op, ErrorCode(header.err))
            }
            Some(OpCode::Create) => MultiResult::Create(input.read()?),
            Some(OpCode::Create2) => MultiResult::Create2(input.read()?, input.read()?),
            Some(OpCode::Delete) => MultiResult::Delete,
            Some(OpCode::SetData) => MultiResult::SetData(input.read()?),
            Some(OpCode::Check) => MultiResult::Check,
            Some(OpCode::GetData) => MultiResult::GetData(input.read()?, input.read()?),
            Some(OpCode::GetChildren) => MultiResult::GetChildren(input.read()?),
            Some(OpCode::Error) => MultiResult::Error(ErrorCode(input.read()?)),
            Some(op) if op.fits_multi(Kind::Read) => {
                MultiResult::Read(op, Response::read(op, input)?.into())
            }
            _ => {
                return Err(DecodeError::Value {
                    what: "the type of a result in a multi",
                    value: header.op.into(),
                });
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Operation, flags and TTL as read from a multi.
    fn read(op: OpCode, flags: i32, ttl: i64) -> Option<(OpCode, i32, i64)> {
        let create = Request::Create(CreateRequest {
            op,
            path: "/a".into(),
            data: None,
            acl: vec![].into(),
            flags,
            ttl,
        });
        let mut out = BytesMut::new();
        write_ops(&[create], &mut out);
        match read_ops(&mut Reader::new(out), Kind::Write).ok()?.pop()? {
            Request::Create(create) => Some((create.op, create.flags, create.ttl)),
            _ => None,
        }
    }

    #[test]
    fn the_mode_of_a_create_decides_what_it_is() {
        use OpCode::{Create, Create2, CreateContainer, CreateTtl};
        let rows = [
            ((Create, 1, -1), Some((Create, 1, -1))),
            ((Create2, 0, -1), Some((Create2, 0, -1))),
            ((Create, 4, -1), Some((CreateContainer, 4, -1))),
            ((Create2, 5, -1), None),
            ((Create, 7, -1), None),
            ((CreateTtl, 5, 100), Some((CreateTtl, 5, 100))),
            ((CreateTtl, 2, 100), Some((Create, 2, -1))),
            ((CreateTtl, 0, -1), Some((Create, 0, -1))),
            ((CreateTtl, 99, -1), Some((Create, 0, -1))),
        ];
        for ((op, flags, ttl), expected) in rows {
            assert_eq!(read(op, flags, ttl), expected, "{op:?} {flags} {ttl}");
        }
    }
}
