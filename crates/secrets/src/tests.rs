//! Tests the secrets file. Most tests use a cheap key.

use serde_json::{Value, json};

use super::*;

const KEY: &str = "caf\u{e9} and a long passphrase";

fn with(value: &str) -> Secrets {
    let mut secrets = Secrets::default();
    secrets.set("db", value.to_owned()).expect("a valid secret");
    secrets
}

fn seal(secrets: &Secrets) -> String {
    secrets
        .seal_with(&Passphrase::new(KEY), 2)
        .expect("a small file")
}

fn open(text: &str, passphrase: &str) -> Result<Secrets, Error> {
    SealedFile::parse(text.as_bytes())?.open(&Passphrase::new(passphrase))
}

#[test]
fn a_file_opens_with_either_spelling_of_its_passphrase_and_either_line_ending() {
    let secrets = with("two \"lines\"\n${and} \u{fc}\n");
    let text = seal(&secrets).replace('\n', "\r\n");
    assert!(open(&text, &KEY.replace('\u{e9}', "e\u{301}")) == Ok(secrets));
    assert_eq!(open(&text, "another").err(), Some(Error::WrongPassphrase));
}

#[test]
fn the_file_shows_neither_a_value_nor_its_length() {
    let [short, long] = ["hunter22", &"hunter22".repeat(20)].map(|value| {
        let text = seal(&with(value));
        assert!(!text.contains("hunter22"));
        text.lines().map(str::len).max()
    });
    assert_eq!(short, long);
}

#[test]
fn only_another_value_gets_another_version_and_that_is_no_hash() {
    let mut secrets = with("a");
    let first = secrets.versions();
    secrets.set("db", "a".to_owned()).expect("a valid secret");
    assert_eq!(secrets.versions(), first);
    secrets.set("db", "b".to_owned()).expect("a valid secret");
    assert_ne!(secrets.versions(), first);
    assert_ne!(with("a").versions(), first);
}

#[test]
fn a_damaged_or_badly_merged_file_is_refused() {
    let text = seal(&with("a"));
    let file: Value = serde_json::from_str(&text).expect("JSON");
    let changed = |key: &str, value: Value| {
        let mut file = file.clone();
        file[key] = value;
        file.to_string()
    };
    for damaged in [
        String::new(),
        format!("<<<<<<< HEAD\n{text}"),
        changed("versions", json!({ "db": 1 })),
        changed("versions", json!({})),
        changed("age", json!(file["age"].as_str().expect("a string")[..800])),
    ] {
        assert!(
            matches!(open(&damaged, KEY), Err(Error::Damaged(_))),
            "{damaged}"
        );
    }
    assert_eq!(open(r#"{"format":3}"#, KEY).err(), Some(Error::NewerFormat));
}

#[test]
fn bad_names_and_excess_are_refused() {
    let mut secrets = Secrets::default();
    for name in ["", "1st", "a.b", "db=hunter22", &"a".repeat(257)] {
        assert_eq!(secrets.set(name, String::new()), Err(Error::InvalidName));
    }
    assert_eq!(
        secrets.set("a", "a".repeat(MAX_VALUE_BYTES + 1)),
        Err(Error::ValueTooLarge)
    );
    assert_eq!(
        open(&" ".repeat(MAX_FILE_BYTES + 1), KEY).err(),
        Some(Error::FileTooLarge)
    );
}

#[test]
fn generated_values_differ_and_need_no_quotes() {
    let [one, other] = [33, 33].map(|length| generate(length).expect("randomness"));
    assert!(
        one != other && one.len() == 33 && one.bytes().all(|byte| byte.is_ascii_alphanumeric())
    );
}

/// The `age` program opens this sample too. Never replace it.
#[test]
fn a_file_of_the_first_format_opens() {
    let text = include_str!("tests/format-1.json");
    let secrets = open(text, "a passphrase for tests").expect("the secrets");
    assert_eq!(Vec::from_iter(secrets.iter()), [("db", "hunter22")]);
}

#[test]
fn only_a_whole_key_gets_the_second_format_and_the_cheap_derivation() {
    use base64::prelude::{BASE64_STANDARD, Engine as _};
    let key = Passphrase::random_key().expect("a key");
    let cut = Passphrase::new(&key.expose()[..54]);
    assert_eq!(cut.fingerprint(), None);
    for (passphrase, format, stanza_end) in [(key, 2, " 2"), (cut, 1, " 18")] {
        let text = with("a").seal(&passphrase).expect("a small file");
        let file: Value = serde_json::from_str(&text).expect("JSON");
        let age = BASE64_STANDARD.decode(file["age"].as_str().expect("a string"));
        let age = String::from_utf8_lossy(&age.expect("base64")).into_owned();
        assert_eq!(file["format"], format);
        assert!(
            age.lines()
                .nth(1)
                .is_some_and(|line| line.ends_with(stanza_end))
        );
    }
}

#[test]
fn during_a_change_both_keys_open_the_file() {
    let (secrets, key) = (with("a"), Passphrase::random_key().expect("a key"));
    let file = SealedFile::parse(seal(&secrets).as_bytes()).expect("a file");
    let text = file.with_next_key(&secrets, &key).expect("a small file");
    for passphrase in [KEY, key.expose()] {
        assert!(open(&text, passphrase) == Ok(secrets.clone()));
    }
    let done = secrets.seal(&key).expect("a small file");
    assert_eq!(open(&done, KEY).err(), Some(Error::WrongKey));
}

/// The `age` program opens these samples too. Never replace them.
#[test]
fn a_key_file_and_a_file_of_the_second_format_open() {
    let file = include_str!("tests/state-key.age").replace('\n', "\r\n");
    let passphrase = Passphrase::new("a passphrase for tests");
    let key = passphrase.open_key(file.as_bytes()).expect("the key");
    let secrets = open(include_str!("tests/format-2.json"), key.expose()).expect("the secrets");
    assert_eq!(Vec::from_iter(secrets.iter()), [("db", "hunter22")]);
    let cut = passphrase.open_key(&file.as_bytes()[..60]);
    assert_eq!(cut.err(), Some(Error::DamagedKey));
}
