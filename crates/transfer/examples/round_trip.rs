//! Uploads a folder, and downloads it again: `cargo run --example round_trip -- /ip4/127.0.0.1/tcp/9094 FOLDER COPY`.
//! Kill it at any time and start it again. It then sends and fetches only the rest.

use cluster_client::{AddOptions, Client, Host, IpfsPath};
use cluster_transfer::{Download, Source, Upload, UploadEvent};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let [_, host, folder, copy] = &Vec::from_iter(std::env::args())[..] else {
        return Err("usage: round_trip HOST FOLDER COPY".into());
    };
    let client = Client::builder(vec![Host::parse(host)?]).build().await?;

    let mut upload = Upload::new([Source::path(folder)?]).add(&client, AddOptions::default());
    while let Some(event) = upload.next_event().await {
        match event {
            UploadEvent::Progress(progress) => eprintln!("{} bytes done", progress.handled),
            UploadEvent::HiddenLeftOut(hidden) => eprintln!("{} hidden entries are left out", hidden.count),
            _ => {}
        }
    }
    let uploaded = upload.await?;
    let root = uploaded.answer.cid;
    println!("added {root}: sent {} of {} bytes", uploaded.progress.sent, uploaded.progress.handled);

    // Each block is checked against its CID, and the copy appears only when it is whole.
    let downloaded = Download::new(IpfsPath::parse(&format!("/ipfs/{root}"))?).to_disk(&client, copy).await?;
    println!("wrote {}, verified", downloaded.path.display());
    Ok(())
}
