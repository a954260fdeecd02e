//! `get`: fetches content block by block, checks each against its CID, and writes files or a CAR file
//! (reference/cluster-ctl.md#get).

mod blocks;
mod car;
mod files;

use crate::{
    cli::GetArgs,
    failure::{Failure, eprint_line},
    session::Session,
};
use blocks::Blocks;
use cluster_client::{IpfsPath, parse_cid};
use cluster_unixfs::{
    LongCid, cid_format,
    read::{Resolver, Step},
};
use std::{
    fmt::Display,
    fs::{self, File},
    io::{self, BufWriter, Write},
    path::{Path, PathBuf},
};

fn failed(problem: impl Display) -> Failure {
    Failure::client("getting", problem)
}

fn cannot_write(path: &Path) -> impl Fn(io::Error) -> Failure {
    move |error| failed(format!("cannot write {}: {error}", path.display()))
}

pub(crate) async fn get(session: &mut Session, args: GetArgs) -> Result<(), Failure> {
    let text = args.path.trim_start_matches("ipfs://").trim_start_matches("/ipfs/").trim_end_matches('/');
    let (root, below) = text.split_once('/').unwrap_or((text, ""));
    let root = parse_cid(root).map_err(|error| match IpfsPath::parse(&args.path) {
        Ok(_) => failed("only a CID can be verified: resolve the name first"),
        Err(_) => Failure::client("parsing CID", error),
    })?;
    let last = text.rsplit('/').next().unwrap_or(text);
    let path =
        args.output.unwrap_or_else(|| PathBuf::from(format!("{last}{}", if args.car { ".car" } else { "" })));
    let is_stdout = path == Path::new("-");
    if !is_stdout {
        check_free(&path, args.force)?;
    }
    let blocks = Blocks::new(&session.client, session.output.progress().count_download());
    let target = resolve(&blocks, cid_format::lengthen(&root), below).await?;
    if is_stdout {
        let mut out = BufWriter::new(io::stdout());
        match args.car {
            true => car::write(&blocks, target, &mut out).await?,
            false => files::write_content(&blocks, target, &mut out).await?,
        }
        return Ok(out.flush()?);
    }
    // The content appears at its path only when it is whole.
    let parent = path.parent().filter(|parent| *parent != Path::new("")).unwrap_or(Path::new("."));
    let unfinished =
        tempfile::Builder::new().prefix(".unfinished-").tempdir_in(parent).map_err(cannot_write(&path))?;
    let written = unfinished.path().join("content");
    let done = match args.car {
        true => {
            let mut out = BufWriter::new(File::create_new(&written).map_err(cannot_write(&path))?);
            car::write(&blocks, target, &mut out).await.and_then(|()| Ok(out.flush()?))
        }
        false => files::write_tree(&blocks, target, &written).await,
    };
    done?;
    check_free(&path, args.force)?;
    fs::rename(&written, &path).map_err(cannot_write(&path))?;
    session.output.progress().end();
    eprint_line(&format!("wrote {}, verified", path.display()));
    Ok(())
}

fn check_free(path: &Path, force: bool) -> Result<(), Failure> {
    let shown = path.display();
    match fs::symlink_metadata(path) {
        Ok(found)
            if found.is_dir() && fs::read_dir(path).is_ok_and(|mut entries| entries.next().is_none()) =>
        {
            Ok(())
        }
        Ok(found) if found.is_dir() => {
            Err(failed(format!("the folder {shown} is not empty: give a new path with -o")))
        }
        Ok(_) if !force => {
            Err(failed(format!("{shown} exists: give another path with -o, or replace it with --force")))
        }
        Ok(_) | Err(_) => Ok(()),
    }
}

async fn resolve(blocks: &Blocks<'_>, root: LongCid, path: &str) -> Result<LongCid, Failure> {
    let (mut resolver, mut at) = (Resolver::new(&root, path), root);
    loop {
        match resolver.step().map_err(failed)? {
            Step::Need(cid) => resolver.supply(blocks.get(cid).await?).map_err(failed)?,
            Step::Ready(next) => at = next,
            Step::End if resolver.ends_inside() => return Err(failed("the path ends inside a document")),
            Step::End => return Ok(at),
        }
    }
}
