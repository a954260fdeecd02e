use super::*;
use crate::tables::Row;

const TWO: ReplicationFactors = ReplicationFactors { min: 2, max: 2 };
const THREE: ReplicationFactors = ReplicationFactors { min: 3, max: 3 };

fn parse<T: std::str::FromStr<Err = String>>(words: &str) -> Vec<T> {
    words.split_whitespace().map(|word| word.parse().unwrap()).collect()
}

fn policy(only: &str, not: &str, spread: &str) -> Policy {
    Policy { replication: Some(TWO), only: parse(only), not: parse(not), spread: parse(spread) }
}

fn options(policy: &str, replication: ReplicationFactors) -> PinOptions {
    let mut options = PinOptions { replication, ..PinOptions::default() };
    options.set_policy(policy);
    options
}

#[test]
fn values_of_one_key_are_alternatives_and_keys_add_up() {
    let policy = policy("group=de group=fr disk=ssd", "role=gateway", "");
    let objection = |tags| {
        policy.objection_to(&parse::<Selector>(tags).into_iter().map(|tag| (tag.key, tag.value)).collect())
    };
    assert_eq!(objection("group=fr disk=ssd"), None);
    assert_eq!(objection("group=us disk=ssd").unwrap(), "has group=us");
    assert_eq!(objection("group=de").unwrap(), "has no tag disk");
    assert_eq!(objection("group=de disk=ssd role=gateway").unwrap(), "has role=gateway");
}

#[test]
fn nonsense_is_refused() {
    for text in ["group", "=eu", "group=", "group=de,fr", "group= eu"] {
        assert!(text.parse::<Selector>().is_err(), "{text}");
    }
    assert!("group=eu".parse::<SpreadOver>().is_err());
    assert!(policy("", "", "group=2 rack").check("a-b_1").is_ok());
    for (policy, name) in [
        (policy("", "", "group=3"), "a"),
        (policy("", "", "rack rack"), "a"),
        (Policy::default(), "a"),
        (policy("", "", ""), "a,b"),
        (policy("", "", ""), NO_POLICY),
    ] {
        assert!(policy.check(name).is_err(), "{policy:?} {name}");
    }
}

#[test]
fn a_row_comes_back_whole() {
    for policy in [policy("a=b", "c=d=e", "f g=2"), Policy { replication: None, ..policy("a=b", "", "") }] {
        assert_eq!(Policy::decode(&policy.encode()), Some(policy));
    }
}

#[test]
fn only_a_new_pin_gets_the_default_and_a_repeated_one_keeps_its_policy() {
    let policies = Policies {
        by_name: [("eu".to_owned(), policy("group=eu", "", ""))].into(),
        default: Some("eu".to_owned()),
    };
    let filled_in = |asked, earlier: Option<&str>| {
        let mut asked = options(asked, TWO);
        policies.fill_in(&mut asked, earlier.map(|name| options(name, TWO)).as_ref());
        asked.policy().to_owned()
    };
    assert_eq!(filled_in("", None), "eu");
    assert_eq!(filled_in("", Some("")), "");
    assert_eq!(filled_in("", Some("other")), "other");
    assert_eq!(filled_in(NO_POLICY, Some("eu")), "");

    let mut edited = options("eu", THREE);
    assert!(policies.prescribe_factors(&mut edited, None).is_err());
    policies.prescribe_factors(&mut edited, Some(&options("", THREE))).unwrap();
    assert_eq!(edited.replication, TWO);
}

#[test]
fn shared_copies_follow_the_policies_of_all() {
    let mut shared = options("b", TWO);
    for other in ["a,b", "", NO_POLICY] {
        shared.add_policies_of(&options(other, TWO));
        assert_eq!(shared.policy(), "a,b");
    }
}
