//! The bytes of a request for content, and of its reply.

use super::STALL_LIMIT;
use crate::stream_io::{read_body, within};
use bytes::Bytes;
use cluster_core::ports::content::LongCid;
use cluster_core::ports::content::MAX_BLOCK;
use futures_util::io::{AsyncRead, AsyncReadExt};
use std::io;

/// The most CIDs in one request.
pub(super) const MAX_CIDS: usize = 256;

/// The longest request, in bytes. No CID has more than 128.
const MAX_REQUEST: usize = MAX_CIDS * 128;

/// Stands in place of a block's length if the peer lacks the block.
pub(super) const MISSING: u32 = u32::MAX;

/// Stands in place of a block's length if the peer answers for no more CIDs.
pub(super) const END: u32 = u32::MAX - 1;

/// A block must arrive in pieces of this size, each within the stall limit.
const PIECE: usize = 256 * 1024;

pub(super) fn request(cids: &[LongCid]) -> Vec<u8> {
    let body: Vec<u8> = cids.iter().flat_map(LongCid::to_bytes).collect();
    [&(body.len() as u32).to_be_bytes()[..], &body].concat()
}

pub(crate) async fn read_request(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Vec<LongCid>> {
    let length = read_number(stream).await? as usize;
    if length > MAX_REQUEST {
        return Err(invalid("the request is too long"));
    }
    let body = within(STALL_LIMIT, read_body(stream, length)).await?;
    let (mut rest, mut cids) = (body.as_slice(), Vec::new());
    while !rest.is_empty() && cids.len() < MAX_CIDS {
        cids.push(LongCid::read_bytes(&mut rest).map_err(|_| invalid("a CID is not valid"))?);
    }
    Ok(cids)
}

/// Reads the answers for at least one and at most `count` CIDs.
pub(crate) async fn read_reply(
    stream: &mut (impl AsyncRead + Unpin),
    count: usize,
) -> io::Result<Vec<Option<Bytes>>> {
    let (mut answers, mut bytes) = (Vec::new(), 0);
    while answers.len() < count && bytes < MAX_BLOCK {
        answers.push(match read_number(stream).await? {
            END if answers.is_empty() => return Err(invalid("the peer cannot read its blocks")),
            END => break,
            MISSING => None,
            length if length as usize > MAX_BLOCK => return Err(invalid("a block is too long")),
            length => {
                let mut block = vec![0; length as usize];
                for piece in block.chunks_mut(PIECE) {
                    within(STALL_LIMIT, stream.read_exact(piece)).await?;
                }
                bytes += block.len();
                Some(block.into())
            }
        });
    }
    Ok(answers)
}

async fn read_number(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<u32> {
    let mut bytes = [0; 4];
    within(STALL_LIMIT, stream.read_exact(&mut bytes)).await?;
    Ok(u32::from_be_bytes(bytes))
}

fn invalid(what: &'static str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn requests_read_back_and_replies_are_bounded() {
        let cids: Vec<LongCid> = vec![
            "bafkqaaa".parse().unwrap(),
            "QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn".parse().unwrap(),
        ];
        assert_eq!(read_request(&mut &request(&cids)[..]).await.unwrap(), cids);
        assert!(read_request(&mut &[0, 1, 0, 0][..]).await.is_err());

        let reply = [&MISSING.to_be_bytes()[..], &[0, 0, 0, 2, 7, 8], &END.to_be_bytes()].concat();
        assert_eq!(read_reply(&mut &reply[..], 9).await.unwrap(), [None, Some(vec![7, 8].into())]);
        assert_eq!(read_reply(&mut &reply[..], 1).await.unwrap(), [None]);
        for bad in [&END.to_be_bytes()[..], &(MAX_BLOCK as u32 + 1).to_be_bytes(), &reply[..9]] {
            assert!(read_reply(&mut &bad[..], 9).await.is_err(), "{bad:?}");
        }
    }
}
