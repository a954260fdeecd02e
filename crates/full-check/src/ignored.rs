//! Reads from the reasons of ignored tests how each is run.

use crate::needs::Need;

/// A test, or a command of its own.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Ignored {
    /// `needs root, nft`.
    Needy { test: String, needs: Vec<&'static Need> },
    /// `takes a minute`.
    Slow { test: String },
    /// `takes minutes: cargo five-peers`.
    Suite { alias: String },
}

/// Reads what `cargo test` has printed. Tests with other reasons are left out: they measure speed, write files, or are
/// the child process of another test.
pub(crate) fn read(printed: &str) -> Result<Vec<Ignored>, String> {
    let mut all = Vec::new();
    for (test, reason) in
        printed.lines().filter_map(|line| line.strip_prefix("test ")?.split_once(" ... ignored, "))
    {
        let test = test.to_owned();
        match (reason.split_once(' '), reason.split_once(": cargo ")) {
            (Some(("needs", names)), _) => {
                all.push(Ignored::Needy {
                    test,
                    needs: names.split(", ").map(Need::named).collect::<Result<_, _>>()?,
                });
            }
            (Some(("takes", _)), Some((_, alias))) => all.push(Ignored::Suite { alias: alias.to_owned() }),
            (Some(("takes", _)), None) => all.push(Ignored::Slow { test }),
            _ => {}
        }
    }
    all.sort();
    all.dedup();
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reasons_say_how_a_test_is_run() {
        let printed = "test a::one ... ignored, needs root, nft\n\
                       test two ... ignored, takes minutes: cargo five-peers\n\
                       test three ... ignored, takes minutes: cargo five-peers\n\
                       test four ... ignored, measures speed: cargo add-speed\n\
                       test five ... ignored, takes a minute\n\
                       test result: ok. 0 passed; 0 failed; 5 ignored";
        let needs = Vec::from(["root", "nft"].map(|name| Need::named(name).unwrap()));
        let expected = [
            Ignored::Needy { test: "a::one".to_owned(), needs },
            Ignored::Slow { test: "five".to_owned() },
            Ignored::Suite { alias: "five-peers".to_owned() },
        ];
        assert_eq!(read(printed).unwrap(), expected);
        assert!(read("test one ... ignored, needs luck").unwrap_err().contains("\"luck\" is not listed"));
    }
}
