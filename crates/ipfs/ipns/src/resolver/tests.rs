use super::*;
use crate::{Dns, TxtRecord};
use cluster_core::ports::{BoxFuture, content::SourceError};
use parking_lot::Mutex;
use std::collections::HashMap;
use tokio::time::{Instant, sleep};

const TTL: Duration = Duration::from_secs(100);

/// Name servers that never answer for a domain with the record "silence".
#[derive(Default)]
struct Zone {
    records: Mutex<HashMap<String, Vec<&'static str>>>,
    queries: Mutex<usize>,
}

impl Zone {
    fn set(&self, domain: &str, records: &[&'static str]) {
        self.records.lock().insert(format!("_dnslink.{domain}."), records.to_vec());
    }
}

impl Dns for Zone {
    fn texts(&self, name: String) -> BoxFuture<'_, Result<Vec<TxtRecord>, SourceError>> {
        *self.queries.lock() += 1;
        let records = self.records.lock().get(&name).cloned().unwrap_or_default();
        Box::pin(async move {
            if records == ["silence"] {
                std::future::pending::<()>().await;
            }
            Ok(records.into_iter().map(|text| (text.into(), TTL)).collect())
        })
    }
}

fn resolver(fixed: &str) -> (Resolver, Arc<Zone>) {
    let zone = Arc::new(Zone::default());
    let cluster = Default::default();
    (
        Resolver::new(NameSources {
            cluster,
            fixed: fixed.parse().unwrap(),
            dns: zone.clone(),
            public: None,
        }),
        zone,
    )
}

async fn path(resolver: &Resolver, name: &str) -> Result<String, NameError> {
    Ok(String::from_utf8(resolver.resolve(&name.parse().unwrap(), b"z").await?.path).unwrap())
}

#[tokio::test]
async fn a_chain_adds_up_its_paths_and_ends() {
    let (operator, zone) = resolver("a.example:/ipns/b.example/y/, loop.example:/ipns/loop.example");
    zone.set(
        "b.example",
        &["v=spf1", "dnslink=/ipfs/bafkqaaa/zz", "dnslink=/ipfs/bad", "dnslink=/ipfs/bafkqaaa//x"],
    );
    assert_eq!(path(&operator, "a.example").await.unwrap(), "x/y/z");
    assert!(matches!(path(&operator, "loop.example").await, Err(NameError::Endless(_))));
    assert!(matches!(path(&operator, "none.example").await, Err(NameError::NoLink(_))));
    let visitor = operator.for_visitors(Denylist::of("/ipns/b.example/y/z"), false);
    assert!(matches!(path(&visitor, "a.example").await, Err(NameError::Denied(_))));
    assert!("a.example:/etc/passwd".parse::<crate::FixedLinks>().is_err());
}

#[tokio::test(start_paused = true)]
async fn a_link_is_cached_for_its_ttl_and_outlasts_its_name_servers() {
    let (operator, zone) = resolver("");
    let visitor = operator.for_visitors(Denylist::default(), false);
    zone.set("a.example", &["dnslink=/ipfs/bafkqaaa/1"]);
    assert_eq!(path(&visitor, "a.example").await.unwrap(), "1/z");
    zone.set("a.example", &["dnslink=/ipfs/bafkqaaa/2"]);
    sleep(TTL / 2).await;
    let link = visitor.link(&"a.example".parse().unwrap()).await.unwrap();
    assert_eq!(link, ("/ipfs/bafkqaaa/1".to_owned(), TTL / 2));
    assert_eq!(path(&operator, "a.example").await.unwrap(), "2/z");
    sleep(TTL).await;
    assert_eq!(path(&visitor, "a.example").await.unwrap(), "2/z");

    zone.set("a.example", &["silence"]);
    for _ in 0..3 {
        sleep(TTL).await;
        let began = Instant::now();
        assert_eq!(path(&visitor, "a.example").await.unwrap(), "2/z");
        assert_eq!(began.elapsed().as_secs(), 2);
    }
    assert!(matches!(path(&operator, "a.example").await, Err(NameError::NoAnswer(_))));
    zone.set("a.example", &[]);
    sleep(TTL).await;
    assert!(matches!(path(&visitor, "a.example").await, Err(NameError::NoLink(_))));
}

#[tokio::test(start_paused = true)]
async fn a_flood_of_slow_names_is_bounded_and_spares_the_operator() {
    let (operator, zone) = resolver("");
    let visitor = operator.for_visitors(Denylist::default(), false);
    for number in 0..500 {
        let visitor = visitor.clone();
        let name = format!("n{number}.example");
        zone.set(&name, &["silence"]);
        tokio::spawn(async move { path(&visitor, &name).await });
    }
    sleep(Duration::from_secs(1)).await;
    assert_eq!(*zone.queries.lock(), cache::MAX_LOOKUPS);
    zone.set("a.example", &["dnslink=/ipfs/bafkqaaa"]);
    assert_eq!(path(&operator, "a.example").await.unwrap(), "z");
}
