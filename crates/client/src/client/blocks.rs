//! Blocks of content. The caller must check each against its CID.

use super::{Answer, Call, Client};
use crate::{ClientError, lines::read_whole};
use bytes::{Buf, Bytes};
use http::Method;
use std::fmt::Display;

/// No peer sends a larger block.
const MAX_BLOCK: usize = 4 << 20;

/// Blocks as they arrive.
pub struct BlockStream {
    answer: Answer,
    unread: Bytes,
    failure: Option<ClientError>,
}

impl BlockStream {
    /// Returns the next block's binary CID and its bytes; `None` once the response has ended, or has broken off.
    pub async fn next(&mut self) -> Option<(Bytes, Bytes)> {
        Some((self.field().await?, self.field().await?))
    }

    /// Returns why the response has broken off, if it has.
    pub fn into_failure(self) -> Option<ClientError> {
        self.failure
    }

    async fn field(&mut self) -> Option<Bytes> {
        let length = self.take(4).await?.get_u32() as usize;
        self.take(Some(length).filter(|length| *length <= MAX_BLOCK)?).await
    }

    async fn take(&mut self, length: usize) -> Option<Bytes> {
        let mut bytes = Vec::with_capacity(length);
        loop {
            bytes.extend_from_slice(&self.unread.split_to(self.unread.len().min(length - bytes.len())));
            if bytes.len() == length {
                return Some(bytes.into());
            }
            let frame = std::future::poll_fn(|cx| self.answer.body.as_mut().poll_next(cx)).await?;
            match frame {
                Ok(frame) => self.unread = frame.into_data().ok()?,
                Err(source) => {
                    self.failure = Some(ClientError::Transport { host: self.answer.host.clone(), source });
                    return None;
                }
            }
        }
    }
}

impl Client {
    /// Streams the blocks of the file or folder `cid`, which is below `root` (`GET /blocks/{hash}/tree`).
    ///
    /// # Errors
    /// [`ClientError`]; code 404 from a Go peer.
    pub async fn tree(
        &self,
        root: &(impl Display + Sync),
        cid: &(impl Display + Sync),
    ) -> Result<BlockStream, ClientError> {
        self.stream_blocks(&format!("/blocks/{cid}/tree"), &root.to_string()).await
    }

    /// Streams `cid` and all blocks that it leads to, in the order of a CAR file (`GET /blocks/{hash}/dag`).
    ///
    /// # Errors
    /// [`ClientError`]; code 404 from a Go peer.
    pub async fn dag(
        &self,
        root: &(impl Display + Sync),
        cid: &(impl Display + Sync),
    ) -> Result<BlockStream, ClientError> {
        self.stream_blocks(&format!("/blocks/{cid}/dag"), &root.to_string()).await
    }

    async fn stream_blocks(&self, path: &str, root: &str) -> Result<BlockStream, ClientError> {
        let answer = self.send(Call::new(Method::GET, path).query([("root", root)])).await?.if_ok()?;
        Ok(BlockStream { answer, unread: Bytes::new(), failure: None })
    }

    /// Reads a block from the cluster (`GET /blocks/{hash}`). Its CID may be longer than a [`Cid`](crate::Cid).
    /// The caller must check it against its CID.
    ///
    /// # Errors
    /// [`ClientError`]; code 404 if no running peer has it.
    pub async fn block(&self, cid: &(impl Display + Sync)) -> Result<Bytes, ClientError> {
        let Answer { host, request, body, .. } =
            self.send(Call::new(Method::GET, &format!("/blocks/{cid}"))).await?;
        read_whole(body, &host, &request).await
    }

    /// Returns the first few of `cids`, unverified (`GET /blocks`). The answer ends after about 4 MiB, or before a block that the
    /// peer does not store itself.
    ///
    /// # Errors
    /// [`ClientError`]; code 404 from a Go peer.
    pub async fn stored_blocks(&self, cids: &[impl Display + Sync]) -> Result<Vec<Bytes>, ClientError> {
        self.list_blocks(None, cids).await
    }

    /// Like [`Client::stored_blocks`], but the peer also asks the holders of `root`, and then the others.
    ///
    /// # Errors
    /// As [`Client::stored_blocks`].
    pub async fn blocks_below(
        &self,
        root: &(impl Display + Sync),
        cids: &[impl Display + Sync],
    ) -> Result<Vec<Bytes>, ClientError> {
        self.list_blocks(Some(&root.to_string()), cids).await
    }

    async fn list_blocks(
        &self,
        root: Option<&str>,
        cids: &[impl Display + Sync],
    ) -> Result<Vec<Bytes>, ClientError> {
        let list = Vec::from_iter(cids.iter().map(ToString::to_string)).join(",");
        let call = Call::new(Method::GET, "/blocks")
            .query([("cids", &*list)].into_iter().chain(root.map(|root| ("root", root))));
        let Answer { host, request, body, .. } = self.send(call).await?;
        let mut rest = read_whole(body, &host, &request).await?;
        let mut blocks = Vec::new();
        while let Ok(length) = rest.try_get_u32()
            && length as usize <= rest.len()
            && blocks.len() < cids.len()
        {
            blocks.push(rest.split_to(length as usize));
        }
        Ok(blocks)
    }
}
