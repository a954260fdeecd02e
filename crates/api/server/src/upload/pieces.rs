//! Parses a multipart upload into a stream of `AddPiece`s, each either the start of an entry or a chunk of file data.

use super::{
    multipart::{Multipart, MultipartError, MultipartEvent},
    part_head::{PartHead, PartKind},
    trickle::Trickle,
};
use axum::body::Body;
use cluster_core::ports::{
    BoxStream,
    add_api::{AddInputError, AddPiece, EntryAttributes},
};
use futures_util::{StreamExt, stream};
use http_body_util::BodyExt;
use std::time::{Duration, Instant};

/// Longest target of a symbolic link, in bytes. Linux has the same limit.
const TARGET_LIMIT: usize = 4096;

/// Which file attributes (mode, modification time) to store with the content. The default is neither, matching Go IPFS
/// Cluster, whose peers ignore the attributes that its clients send.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct KeptAttributes {
    /// Whether to keep the permissions.
    pub mode: bool,
    /// Whether to keep the modification time.
    pub mtime: bool,
}

impl KeptAttributes {
    /// Keeps both attributes.
    pub const ALL: Self = Self { mode: true, mtime: true };

    /// Returns those of the `sent` attributes that are kept.
    pub fn of(self, sent: EntryAttributes) -> EntryAttributes {
        EntryAttributes { mode: sent.mode.filter(|_| self.mode), mtime: sent.mtime.filter(|_| self.mtime) }
    }
}

/// Lazily parses `body` into a stream of pieces. The stream fails if the client is idle for longer than `silence`.
pub fn pieces(
    body: Body,
    form: Multipart,
    silence: Duration,
    kept: KeptAttributes,
) -> BoxStream<'static, Result<AddPiece, AddInputError>> {
    let reader = Reader {
        body,
        form,
        silence,
        kept,
        part: Part::Ignored(0),
        trickle: Trickle::default(),
        pause: None,
    };
    stream::unfold(Some(reader), |reader| async move {
        let mut reader = reader?;
        match reader.next().await {
            Ok(Some(piece)) => Some((Ok(piece), Some(reader))),
            Ok(None) => None,
            Err(error) => Some((Err(error), None)),
        }
    })
    .boxed()
}

struct Reader {
    body: Body,
    form: Multipart,
    silence: Duration,
    kept: KeptAttributes,
    part: Part,
    trickle: Trickle,
    /// How long to wait before the next read.
    pause: Option<Duration>,
}

enum Part {
    File,
    /// A symlink. The part's content is the link target, which is buffered until the part ends.
    Symlink {
        path: Vec<u8>,
        attributes: EntryAttributes,
        target: Vec<u8>,
    },
    /// The current part describes a folder, so its body is ignored. It has had so many bytes.
    Ignored(usize),
}

impl Reader {
    async fn next(&mut self) -> Result<Option<AddPiece>, AddInputError> {
        loop {
            match self.form.next_event().map_err(malformed)? {
                Some(MultipartEvent::Part(head)) => {
                    if let Some(piece) = self.begin(head) {
                        return Ok(Some(piece));
                    }
                }
                Some(MultipartEvent::Data(bytes)) => match &mut self.part {
                    Part::File => return Ok(Some(AddPiece::Bytes(bytes))),
                    Part::Symlink { target, .. } if target.len() + bytes.len() > TARGET_LIMIT => {
                        let text =
                            format!("the target of a symbolic link is longer than {TARGET_LIMIT} bytes");
                        return Err(AddInputError::Malformed(text));
                    }
                    Part::Symlink { target, .. } => target.extend_from_slice(&bytes),
                    Part::Ignored(length) if *length + bytes.len() > TARGET_LIMIT => {
                        return Err(AddInputError::Malformed("the part of a folder has content".to_owned()));
                    }
                    Part::Ignored(length) => *length += bytes.len(),
                },
                Some(MultipartEvent::PartEnd) => {
                    if let Part::Symlink { path, attributes, target } =
                        std::mem::replace(&mut self.part, Part::Ignored(0))
                    {
                        return Ok(Some(AddPiece::Symlink { path, target, attributes }));
                    }
                }
                Some(MultipartEvent::End) => return Ok(None),
                None => self.read().await?,
            }
        }
    }

    fn begin(&mut self, head: PartHead) -> Option<AddPiece> {
        let PartHead { kind, path, attributes } = head;
        let attributes = self.kept.of(attributes);
        let (part, piece) = match kind {
            PartKind::File => (Part::File, Some(AddPiece::File { path, attributes })),
            PartKind::Folder => (Part::Ignored(0), Some(AddPiece::Folder { path, attributes })),
            PartKind::Symlink => (Part::Symlink { path, attributes, target: Vec::new() }, None),
        };
        self.part = part;
        piece
    }

    /// Waits for the next bytes of the body and passes them to the parser.
    async fn read(&mut self) -> Result<(), AddInputError> {
        if let Some(pause) = self.pause.take() {
            tokio::time::sleep(pause).await;
        }
        let began = Instant::now();
        let frame = tokio::time::timeout(self.silence, self.body.frame()).await.map_err(|_| {
            AddInputError::Broken(format!("the client sent nothing for {} s", self.silence.as_secs_f32()))
        })?;
        match frame {
            Some(Ok(frame)) => {
                if let Ok(bytes) = frame.into_data() {
                    self.pause = self.trickle.on_read(bytes.len(), began.elapsed());
                    self.form.push(bytes);
                }
                Ok(())
            }
            Some(Err(error)) => Err(AddInputError::Broken(error.to_string())),
            None => Err(malformed(MultipartError::Truncated)),
        }
    }
}

fn malformed(error: MultipartError) -> AddInputError {
    AddInputError::Malformed(error.to_string())
}
