//! Websites on the gateway. These tests have their own network and name server.

use cluster_testkit::{
    content_peer::{ContentPeer, Holder},
    http::{Connection, Response},
    kubo::{Kubo, KuboBinary},
    name_server::{NameServer, Record},
    own_network::OwnNetwork,
    service::Programs,
};
use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, UNIX_EPOCH},
};

async fn name_server(test: &str) -> Option<NameServer> {
    // Nothing can be built in the test's own network.
    Programs::build().unwrap();
    let network = OwnNetwork::enter(&format!("websites::{test}")).unwrap()?;
    network.resolve_by(NameServer::RESOLV_CONF).unwrap();
    Some(NameServer::start().await.unwrap())
}

/// Returns a new key and its record for `cid`.
pub(crate) fn signed_by_kubo(cid: &str) -> (String, Vec<u8>) {
    let binary = KuboBinary::find_or_build(None).unwrap();
    let kubo = Kubo::start(&binary).unwrap();
    let key = kubo.ipfs(&["name", "publish", "-Q", "--allow-offline", "--resolve=false", cid]).unwrap();
    let record =
        Command::new(binary.path()).env("IPFS_PATH", kubo.repo_path()).args(["name", "get", &key]).output();
    (key, record.unwrap().stdout)
}

pub(crate) fn put_record(peer: &ContentPeer, name: &str, record: &[u8]) -> u16 {
    let headers = [("Content-Type", "application/vnd.ipfs.ipns-record".to_owned())];
    let mut connection = Connection::open(peer.gateway).unwrap();
    connection
        .request_with_headers("PUT", &format!("/routing/v1/ipns/{name}"), &headers, record)
        .unwrap()
        .status
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs namespaces"]
async fn a_site_is_served_and_pinned_under_its_domain() {
    KuboBinary::find_or_build(None).unwrap();
    let Some(names) = name_server("a_site_is_served_and_pinned_under_its_domain").await else { return };
    let mut node =
        ContentPeer::start(Holder::Node, &[("CLUSTER_GATEWAY_SUBDOMAINHOSTS", "localhost")]).unwrap();
    let (folder, long) = (node.path("site"), format!("docs/{}", "ä".repeat(100)));
    fs::create_dir_all(folder.join("docs")).unwrap();
    fs::write(folder.join("index.html"), "home").unwrap();
    fs::write(folder.join("_redirects"), "/* /index.html 200").unwrap();
    fs::write(folder.join(&long), vec![7; 600_001]).unwrap();
    let site = node.add(&folder, &["--cid-version", "1"]).unwrap();

    let (key, record) = signed_by_kubo(&site);
    assert_eq!(put_record(&node, &key, &record), 200);
    names.set("_dnslink.site.example", [Record::Txt(format!("dnslink=/ipns/{key}"))]);
    node.peer.kill().unwrap();
    node.peer.start().unwrap();

    let get = |host: &str, path: &str| node.get(path, &[("Host", host)]).unwrap();
    for host in ["site.example", "site-example.ipns.localhost", &format!("{site}.ipfs.localhost")] {
        assert_eq!(get(host, "/any/page").body, b"home", "{host}");
    }
    assert_eq!(get("other.example", &format!("/ipfs/{site}/")).body, b"home");
    assert_eq!(get("other.example", "/").status, 404);
    let mut tunnel = Connection::open(node.gateway).unwrap();
    assert_eq!(tunnel.request("CONNECT", "site.example:80").unwrap().status, 200);
    assert_eq!(tunnel.request("GET", "http://site.example/").unwrap().body, b"home");

    fs::write(node.path("site.tar"), get("site.example", "/?format=tar").body).unwrap();
    assert!(
        Command::new("tar").args(["xf", "site.tar"]).current_dir(node.path("")).status().unwrap().success()
    );
    assert!(fs::read(node.path(&site).join(&long)).unwrap() == [7; 600_001]);

    let page = node.add(&folder.join("index.html"), &["--cid-version", "1", "--no-pin"]).unwrap();
    let pinned = node.ctl(&["pin", "add", "--no-status", "/ipns/site.example/index.html"]).unwrap();
    assert!(pinned.contains(&page), "{pinned}");
    node.until_pinned(&page).unwrap();
    let error = node.ctl(&["pin", "add", "/ipns/other.example"]).unwrap_err().to_string();
    assert!(error.contains("_dnslink.other.example has no TXT record"), "{error}");

    fs::create_dir(node.peer.base().join("denylists")).unwrap();
    fs::write(node.peer.base().join("denylists/own.deny"), format!("/ipfs/{page}\n")).unwrap();
    node.until("the denylist applies", || Ok(get("site.example", "/").status == 410)).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs namespaces"]
async fn a_followed_dnslink_keeps_its_content_while_the_lookup_fails() {
    let Some(names) = name_server("a_followed_dnslink_keeps_its_content_while_the_lookup_fails").await else {
        return;
    };
    let node = ContentPeer::start(Holder::Node, &[]).unwrap();
    let link = |text: &str| {
        fs::write(node.path("file"), text).unwrap();
        let cid = node.add(&node.path("file"), &["--no-pin"]).unwrap();
        names.set("_dnslink.site.example", [Record::Txt(format!("dnslink=/ipfs/{cid}"))]);
        cid
    };
    let body = |path| String::from_utf8(node.rest("GET", path).unwrap().body).unwrap();
    let one = link("one");
    node.ctl(&["pin", "add", "--follow", "--every", "1s", "--wait", "/ipns/site.example"]).unwrap();
    names.set("_dnslink.site.example", []);
    node.until("the failure is shown", || Ok(body("/names").contains("has no TXT record"))).unwrap();
    assert!(body("/allocations").contains(&one));
    let two = link("two");
    node.until("the old version goes", || Ok(!body("/allocations").contains(&one))).unwrap();
    assert!(body("/allocations").contains(&two) && body("/names").contains("\"notes\":[]"));
}

pub(crate) fn files_in(folder: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    paths.flat_map(|path| if path.is_dir() { files_in(&path) } else { vec![path] }).collect()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs gateway-suite, namespaces"]
async fn the_gateway_passes_the_conformance_suite() {
    let suite = PathBuf::from(env::var_os("GATEWAY_SUITE").unwrap());
    let Some(_names) = name_server("the_gateway_passes_the_conformance_suite").await else { return };
    let fixtures = files_in(&suite.join("fixtures"));
    let ending =
        |end: &'static str| fixtures.iter().filter(move |file| file.to_string_lossy().ends_with(end));
    let zones: String = ending("dnslink.yml").map(|file| fs::read_to_string(file).unwrap()).collect();
    let values =
        |key| zones.lines().filter_map(move |line| line.trim().strip_prefix(key)?.split_whitespace().next());
    let links: Vec<_> =
        values("domain:").zip(values("path:")).map(|(domain, path)| format!("{domain}:{path}")).collect();
    let variables = [("IPFS_NS_MAP", &*links.join(",")), ("CLUSTER_GATEWAY_SUBDOMAINHOSTS", "example.com")];
    let node = ContentPeer::start(Holder::Node, &variables).unwrap();
    for car in ending(".car") {
        // One lacks a block on purpose, and cannot be pinned.
        node.ctl(&["add", "--format", "car", "--no-pin", car.to_str().unwrap()]).unwrap();
    }
    for record in ending(".ipns-record") {
        // Some are invalid on purpose. The suite checks which ones count.
        let name = record.file_stem().unwrap().to_str().unwrap().split('_').next().unwrap();
        put_record(&node, name, &fs::read(record).unwrap());
    }
    let output = Command::new(suite.join("suite.test"))
        .args(["-test.v", "-test.timeout", "5m"])
        .env("GATEWAY_CONFORMANCE_HOME", &suite)
        .env("GATEWAY_URL", format!("http://127.0.0.1:{}", node.gateway))
        .env("SUBDOMAIN_GATEWAY_URL", format!("http://example.com:{}", node.gateway))
        .envs(["http_proxy", "HTTP_PROXY"].map(|name| (name, "")))
        .output()
        .unwrap();
    let said = String::from_utf8_lossy(&output.stdout);
    let others: Vec<_> =
        said.lines().filter(|line| line.contains("--- FAIL") || line.contains("--- SKIP")).collect();
    assert!(
        output.status.success() && others.is_empty(),
        "{others:#?}\n{}",
        String::from_utf8_lossy(&output.stderr)
    );
    assert!(said.matches("--- PASS").count() >= 855, "{said}");
}

const REDIRECTS: &str = "/old/* /new/:splat 301
/user/:user-id/:id /u/:user-id.html?id=:id 302
/a/:x /b/:x/:x_y 307
/away/* https://other.example/:splat 308
/query /target?z=1&a=2 302
/gone /page.html 410
/app/* /page.html 200
";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs namespaces"]
async fn sites_get_kubos_answers_where_the_suite_is_silent() {
    KuboBinary::find_or_build(None).unwrap();
    let Some(names) = name_server("sites_get_kubos_answers_where_the_suite_is_silent").await else { return };
    let node = ContentPeer::start(Holder::Node, &[]).unwrap();
    let kubo = node.add_peer(Holder::Kubo, &[]).unwrap();
    let folder = node.path("site");
    fs::create_dir(&folder).unwrap();
    for (name, text) in [("index.html", "home"), ("page.html", "a page"), ("_redirects", REDIRECTS)] {
        fs::write(folder.join(name), text).unwrap();
        let file = fs::File::options().write(true).open(folder.join(name)).unwrap();
        file.set_modified(UNIX_EPOCH + Duration::from_millis(1_600_000_000_500)).unwrap();
    }
    let site = node.add(&folder, &["--cid-version", "1", "--preserve-mtime"]).unwrap();
    kubo.until_pinned(&site).unwrap();

    let mut differences = Vec::new();
    let mut compare = |host: &str, path: &str, more: &[(&str, &str)]| {
        let [ours, theirs] = [&node, &kubo].map(|peer| {
            let Response { status, body, mut headers, .. } =
                peer.get(path, &[&[("Host", host)], more].concat()).unwrap();
            headers.retain(|(name, _)| name == "location" || (name == "last-modified" && status < 300));
            // Kubo leaves it to browsers to encode a space.
            headers
                .iter_mut()
                .for_each(|(_, value)| *value = value.replace("%20", " ").replace("%C3%A4", "%c3%a4"));
            (status, headers, (status < 300).then(|| String::from_utf8(body).unwrap()))
        });
        differences
            .extend((ours != theirs).then(|| format!("{host}{path} {more:?}: {ours:?}, not {theirs:?}")));
        theirs.0
    };
    for (host, record) in [("site", "dnslink=/ipfs/"), ("bare", "dnslink="), ("path", "/ipfs/"), ("cid", "")]
    {
        names.set(
            &format!("_dnslink.{host}.example"),
            [Record::Txt("v=spf1 -all".to_owned()), Record::Txt(format!("{record}{site}"))],
        );
        assert_eq!(compare(&format!("{host}.example"), "/", &[]), 200, "{record}");
    }
    let paths = "/old /old/ /old/a/b/ /old/a%20b/%C3%A4 /old/a+b,c;d=e@f:g /old/x?b=1&a=2 /user/ann/7 /user/ann /a/1 /away/x/y
        /query?m=3&a=0 /gone /app/deep/link /absent";
    paths.split_whitespace().for_each(|path| _ = compare("site.example", path, &[]));
    let etag = node
        .get("/page.html", &[("Host", "site.example")])
        .unwrap()
        .headers
        .into_iter()
        .find(|(name, _)| name == "etag");
    let etag = &*etag.unwrap().1;
    let dates = [
        "Sun, 13 Sep 2020 12:26:39 GMT",
        "Sun, 13 Sep 2020 12:26:40 GMT",
        "Sunday, 13-Sep-20 12:26:41 GMT",
        "soon",
    ];
    for path in ["/", "/page.html"] {
        for date in dates {
            compare("site.example", path, &[("If-Modified-Since", date)]);
            compare("site.example", path, &[("If-Unmodified-Since", date)]);
            compare("site.example", path, &[("If-Range", date), ("Range", "bytes=0-1")]);
        }
    }
    for tag in [etag, "\"other\"", "*"] {
        compare("site.example", "/page.html", &[("If-Match", tag)]);
        compare("site.example", "/page.html", &[("If-Range", tag), ("Range", "bytes=0-1")]);
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}
