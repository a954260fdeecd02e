//! `get`: fetches content block by block, checks each against its CID, and writes files or a CAR file
//! (reference/cluster-ctl.md#get).

mod blocks;
mod car;
mod files;
mod in_order;
mod journal;
mod plan;
mod retry;
mod staged_file;
mod staging;
mod tree_stream;

use crate::{
    descriptors::is_descriptor,
    failure::Failure,
    global_flags::seconds_or_duration,
    parse::parse_path,
    platform::{self, SpecialFile},
    session::Session,
    text::plain,
};
use blocks::Blocks;
use clap::Args;
use cluster_client::{IpfsPath, parse_cid};
use cluster_unixfs::{
    LongCid, cid_format,
    read::{Resolver, Step},
};
use files::Tree;
use plan::Plan;
use retry::Retry;
use staged_file::StagedFile;
use staging::Staging;
use std::{
    cell::RefCell,
    fmt::Display,
    fs::File,
    io::{self, BufWriter, Write},
    path::{Path, PathBuf},
    time::Duration,
};

/// Flags of `get`.
#[derive(Debug, Args)]
pub(crate) struct GetArgs {
    /// What to fetch
    #[arg(value_name = "CID[/path]|link")]
    path: String,
    /// Where to write it; an existing folder is filled; - for standard output [default: the last part of the path]
    #[arg(short = 'o', long, value_name = "path")]
    output: Option<PathBuf>,
    /// Write a CAR file with all its blocks
    #[arg(long)]
    car: bool,
    /// Replace existing files, and begin even if the disk seems too small
    #[arg(long)]
    force: bool,
    /// How long to retry after the connection is lost, in seconds or as a duration; 0 means not at all
    #[arg(long, value_name = "duration", default_value = "5m", value_parser = seconds_or_duration)]
    retry_for: Duration,
}

/// Writes a line to standard error.
type Note<'a> = &'a dyn Fn(&str);

fn failed(problem: impl Display) -> Failure {
    Failure::client("getting", plain(&problem.to_string()))
}

fn cannot_write(path: &Path) -> impl Fn(io::Error) -> Failure {
    move |error| failed(format!("cannot write {}: {error}", path.display()))
}

/// Names the file in a failure to write.
fn writing_to(path: &Path) -> impl Fn(Failure) -> Failure {
    move |failure| match failure {
        Failure::Output(error) => cannot_write(path)(error),
        other => other,
    }
}

pub(super) async fn get(session: &mut Session, args: &GetArgs) -> Result<(), Failure> {
    download(session, &parse_path(&args.path)?, args).await.map_err(|failure| match failure {
        Failure::Call(error) if args.output.as_deref().is_some_and(is_stdout) => Failure::Download(error),
        other => other,
    })
}

fn is_stdout(path: &Path) -> bool {
    path == Path::new("-") || path == Path::new("/dev/stdout")
}

async fn download(session: &mut Session, wanted: &IpfsPath, args: &GetArgs) -> Result<(), Failure> {
    let Session { client, output } = session;
    let parts = Vec::from_iter(wanted.as_str().split('/').skip(1));
    let [namespace, root, below @ ..] = &parts[..] else { return Err(failed("the path names nothing")) };
    let name = below.last().unwrap_or(root);
    let name = format!("{name}{}", if args.car { ".car" } else { "" });
    if matches!(name.as_str(), "." | "..") {
        return Err(failed("the path ends with no name"));
    }
    let root = match *namespace {
        "ipns" => {
            let link = IpfsPath::parse(&format!("/ipns/{root}")).map_err(failed)?;
            let cid = client.resolve(&link).await?.cid;
            output.note(&format!(
                "the peer says that {root} is {cid}; what is fetched is checked against that CID"
            ));
            parse_cid(&cid)
        }
        _ => parse_cid(root),
    };
    let root = cid_format::lengthen(&root.map_err(failed)?);
    let count = output.progress().count_download();
    let output = RefCell::new(output);
    let note = &|line: &str| output.borrow_mut().note(&line);
    let blocks = Blocks::new(client, root, Retry::new(args.retry_for, note), count);
    let target = resolve(&blocks, root, &below.join("/")).await?;
    let path = args.output.as_deref().unwrap_or(Path::new(&name));
    if let Some(stream) =
        args.output.as_deref().map(open_stream).transpose().map_err(cannot_write(path))?.flatten()
    {
        return write_stream(&blocks, target, args.car, stream).await;
    }
    let plan = Plan::make(&blocks, target, (path, &name), args).await?;
    let content = format!("{target}{}", if args.car { ".car" } else { "" });
    let staging = Staging::new(plan.name(), content.as_bytes(), note);
    let warnings = platform::guard_against_signals(Box::pin(fetch(&blocks, &plan, staging, args))).await?;
    output.borrow_mut().progress().end();
    warnings.iter().for_each(|warning| note(warning));
    note(&format!("wrote {}, verified", plan.root.display()));
    Ok(())
}

/// Opens `path` if it is something to write into, and not to replace.
fn open_stream(path: &Path) -> io::Result<Option<Box<dyn Write>>> {
    if is_stdout(path) {
        return Ok(Some(Box::new(io::stdout())));
    }
    let Ok(kind) = path.metadata().map(|found| found.file_type()) else { return Ok(None) };
    if matches!(platform::special_file(kind), Some(SpecialFile::Pipe | SpecialFile::CharacterDevice))
        || (kind.is_file() && is_descriptor(path))
    {
        return Ok(Some(Box::new(File::options().append(true).open(path)?)));
    }
    Ok(None)
}

async fn write_stream(
    blocks: &Blocks<'_>,
    cid: LongCid,
    as_car: bool,
    out: impl Write,
) -> Result<(), Failure> {
    let mut out = BufWriter::new(out);
    match as_car {
        true => car::write(blocks, cid, None, &mut out).await?,
        false => files::write_content(blocks, cid, &mut out).await?,
    }
    Ok(out.flush()?)
}

/// Fetches all, and only then puts it in its place. Returns what the user should know.
async fn fetch<'a>(
    blocks: &'a Blocks<'a>,
    plan: &Plan,
    mut staging: Staging<'a>,
    args: &GetArgs,
) -> Result<Vec<String>, Failure> {
    let entries = plan.new.iter().map(|(cid, path)| {
        Ok(files::Entry { cid: *cid, staged: staging.place_for(path)?, path: path.clone() })
    });
    let entries: Vec<_> = entries.collect::<Result<_, Failure>>()?;
    if !args.force {
        plan.check_space(staging.bytes())?;
    }
    let journal = staging.journal()?;
    let mut tree = Tree::default();
    match &entries[..] {
        [files::Entry { cid, staged, path }] if args.car => {
            let mut file = StagedFile::new(staged, staged.symlink_metadata().is_ok());
            car::write(blocks, *cid, journal, &mut file).await.map_err(writing_to(path))?;
            file.finish().map_err(cannot_write(path))?;
        }
        _ => tree.write(blocks, entries.clone(), journal).await?,
    }
    // This changes the time of the folder around them, so that is set afterwards.
    staging.finish(&entries, args.force)?;
    Ok(tree.finish(&plan.filled))
}

async fn resolve(blocks: &Blocks<'_>, root: LongCid, path: &str) -> Result<LongCid, Failure> {
    let mut resolver = Resolver::new(&root, path);
    let mut at = root;
    loop {
        match resolver.step().map_err(failed)? {
            Step::Need(cid) => resolver.supply(blocks.get(cid).await?).map_err(failed)?,
            Step::Ready(next) => at = next,
            Step::End if resolver.ends_inside() => return Err(failed("the path ends inside a document")),
            Step::End => return Ok(at),
        }
    }
}
