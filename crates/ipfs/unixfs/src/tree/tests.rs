use super::*;
use crate::FileImport;

fn tree() -> (Tree, Link) {
    let options = Options { skip_empty_folders: true, ..Options::default() };
    let (_, file) = FileImport::new(&options, Attributes::default()).finish().unwrap();
    (Tree::new(&options, Attributes::default()), file)
}

fn paths(tree: Tree) -> Vec<String> {
    let path = |output| match output {
        FolderOutput::Folder(folder) => Some(String::from_utf8(folder.path).unwrap()),
        FolderOutput::Block(_) => None,
    };
    tree.finish().filter_map(|output| path(output.unwrap())).collect()
}

#[test]
fn a_path_is_taken_once_and_leads_through_folders() {
    let (mut tree, file) = tree();
    tree.add("a/b", &file).unwrap();
    let mut error = |path: &str| tree.add(path, &file).unwrap_err().to_string();
    assert_eq!(error("a/b"), "\"a/b\": directory already has entry by that name");
    assert_eq!(error("a"), "\"a\": directory already has entry by that name");
    assert_eq!(error("a/b/c"), "\"a/b\" was not a directory");
    for path in ["", "/a", "a/", "a//b", ".", "a/../b"] {
        assert!(error(path).ends_with("is not a valid path"), "{path}");
    }
    assert_eq!(error(&"a/".repeat(5000)), "folders are nested deeper than 4096");
    assert_eq!(tree.add_folder("a/b", Attributes::default()), Err(TreeError::NotAFolder("a/b".to_owned())));
}

#[test]
fn only_folders_that_never_had_an_entry_are_left_out() {
    let (mut tree, file) = tree();
    tree.add("b/file", &file).unwrap();
    tree.add_folder("b/empty", Attributes::default()).unwrap();
    tree.add_folder("a/empty", Attributes::default()).unwrap();
    tree.add_folder("empty", Attributes::default()).unwrap();
    assert_eq!(paths(tree), ["a", "b", ""]);
    assert_eq!(paths(self::tree().0), [""]);
}
