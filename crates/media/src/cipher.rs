//! Encrypts and decrypts seeds with [age](https://age-encryption.org). Supports only the X25519 keys of `age-keygen`,
//! because a provider can't prompt for a passphrase. Errors omit the messages of the `age` crate, to never leak a key.

#![expect(
    deprecated,
    reason = "age prefers post-quantum keys, but configurations name X25519 keys"
)]

use std::fmt;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::str::FromStr;

use age::stream::{StreamReader, StreamWriter};
use age::{DecryptError, Decryptor, Encryptor, x25519};

/// The prefix of every binary age file, in all format versions.
const MAGIC: &[u8] = b"age-encryption.org/";
const ARMOR: &[u8] = b"-----BEGIN AGE ENCRYPTED FILE-----";

/// An age public key, as printed by `age-keygen`, to which a seed is encrypted.
#[derive(Clone, PartialEq, Eq)]
pub struct Recipient(x25519::Recipient);

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RecipientError {
    /// The user gave a private key instead of a public key. The message doesn't quote the key.
    #[error(
        "the recipient is a private age key (`AGE-SECRET-KEY-…`), which must stay secret. Use the public key (`age1…`) \
         instead: `age-keygen -y FILE` prints it"
    )]
    Identity,
    /// The key is a valid age recipient, but not X25519.
    #[error(
        "`{text}` is an unsupported type of age recipient, such as a post-quantum or hardware key. Run `age-keygen` \
         without `-pq`, and use the new public key"
    )]
    OtherKind {
        /// The first 80 characters of the input.
        text: String,
    },
    #[error(
        "`{text}` is not an age recipient: expected `age1` and 58 lower-case letters and digits, as `age-keygen` prints it"
    )]
    Other {
        /// The first 80 characters of the input.
        text: String,
    },
}

/// The age private keys that decrypt seeds. Doesn't implement `Debug`, to keep them out of logs.
pub struct Identities {
    usable: Vec<x25519::Identity>,
    /// Whether the identity file also has post-quantum or hardware identities.
    has_others: bool,
}

/// An error while parsing an identity file. Messages never quote the file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum IdentitiesError {
    #[error(
        "line {line} of the identity file is not an age identity. Each line must be a key from `age-keygen` \
         (`AGE-SECRET-KEY-1…`), a `#` comment, or empty"
    )]
    Line {
        /// The line number, starting at 1.
        line: usize,
    },
    /// The file has only identity types that need the `age` program.
    #[error(
        "the identity file has only post-quantum or hardware identities, which this program can't use. Decrypt the seed with age: \
         `age --decrypt --identity FILE SEED | homelabctl image write --seed - …`"
    )]
    OtherKinds,
    #[error("the identity file contains no key: expected a line like `AGE-SECRET-KEY-1…`")]
    Empty,
}

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CipherError {
    #[error("there is no recipient to encrypt the seed to")]
    NoRecipients,
    #[error("the encrypted seed could not be written")]
    Write(#[source] io::Error),
    /// Reading the input failed, or the input is truncated.
    #[error("the seed could not be read")]
    Read(#[source] io::Error),
    #[error("the seed is encrypted, and no identity file was given to decrypt it")]
    IdentityMissing,
    #[error(
        "no identity decrypts the seed: the seed is encrypted to other recipients, or is damaged"
    )]
    NoMatchingIdentity,
    /// No X25519 identity matches, but one of the file's unsupported identities might.
    #[error(
        "no supported identity decrypts the seed, and this program can't use the post-quantum or hardware identities in the \
         identity file. Decrypt the seed with age: `age --decrypt --identity FILE SEED | homelabctl image write --seed - …`"
    )]
    OtherKinds,
    /// The seed is ASCII-armored.
    #[error(
        "the encrypted seed is in age's text format, which is not supported. Encrypt the seed again without `--armor`"
    )]
    Armored,
    /// The age header is damaged or has an unknown version.
    #[error("the seed is encrypted in an unknown version of the age format, or is damaged")]
    Unreadable,
}

impl FromStr for Recipient {
    type Err = RecipientError;

    fn from_str(text: &str) -> Result<Self, RecipientError> {
        if is_secret(text) {
            return Err(RecipientError::Identity);
        }
        text.parse().map(Self).map_err(|_| {
            let shown = text.chars().take(80).collect();
            // An X25519 recipient has no `1` after `age1`, because Bech32 data never contains that digit.
            // Another `1` therefore means another key type, such as `age1pq1…`.
            if text
                .strip_prefix("age1")
                .is_some_and(|rest| rest.contains('1'))
            {
                RecipientError::OtherKind { text: shown }
            } else {
                RecipientError::Other { text: shown }
            }
        })
    }
}

fn is_secret(text: &str) -> bool {
    let text = text.to_ascii_uppercase();
    text.contains("AGE-SECRET-KEY-") || text.contains("AGE-PLUGIN-")
}

impl Recipient {
    /// Parses one recipient, or a file in the format of `age --recipients-file`: one key per line, `#` for comments.
    /// Fails if a line is invalid or the file has no recipient.
    pub fn parse_all(text: &str) -> Result<Vec<Self>, RecipientError> {
        if is_secret(text) {
            return Err(RecipientError::Identity);
        }
        let recipients: Vec<Self> = lines(text)
            .map(|(_, line)| line.parse())
            .collect::<Result<_, _>>()?;
        if recipients.is_empty() {
            Err(RecipientError::Other {
                text: String::new(),
            })
        } else {
            Ok(recipients)
        }
    }
}

/// Returns the lines that are neither blank nor comments, numbered from 1. Strips the byte order mark that Windows
/// adds.
fn lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim);
    let numbered = lines.enumerate().map(|(index, line)| (index + 1, line));
    numbered.filter(|(_, line)| !line.is_empty() && !line.starts_with('#'))
}

impl fmt::Display for Recipient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

impl fmt::Debug for Recipient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

impl Identities {
    /// Parses an identity file as `age-keygen` writes it: one identity per line, `#` for comments.
    pub fn parse(text: &str) -> Result<Self, IdentitiesError> {
        let mut usable = Vec::new();
        let mut has_others = false;
        for (number, line) in lines(text) {
            if line.starts_with("AGE-SECRET-KEY-PQ-1") || line.starts_with("AGE-PLUGIN-") {
                has_others = true;
                continue;
            }
            let refused = IdentitiesError::Line { line: number };
            usable.push(line.parse().map_err(|_| refused)?);
        }
        match (usable.is_empty(), has_others) {
            (true, true) => Err(IdentitiesError::OtherKinds),
            (true, false) => Err(IdentitiesError::Empty),
            (false, _) => Ok(Self { usable, has_others }),
        }
    }
}

/// A writer that encrypts. The output can't be decrypted unless [`EncryptingWriter::finish`] is called.
pub struct EncryptingWriter<W: Write>(StreamWriter<W>);

impl<W: Write> EncryptingWriter<W> {
    /// Writes the final chunk and returns the inner writer.
    pub fn finish(self) -> io::Result<W> {
        self.0.finish()
    }
}

impl<W: Write> Write for EncryptingWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// Returns a writer that encrypts into `sink`. Each of the recipients can decrypt the output.
pub fn encrypt<W: Write>(
    recipients: &[Recipient],
    sink: W,
) -> Result<EncryptingWriter<W>, CipherError> {
    let recipients = recipients
        .iter()
        .map(|recipient| &recipient.0 as &dyn age::Recipient);
    let encryptor =
        Encryptor::with_recipients(recipients).map_err(|_| CipherError::NoRecipients)?;
    let writer = encryptor.wrap_output(sink).map_err(CipherError::Write)?;
    Ok(EncryptingWriter(writer))
}

/// A reader for a seed's plaintext. Truncation of an encrypted seed is detected only by reading to the end.
pub struct SeedReader<R: Read>(Source<R>);

enum Source<R: Read> {
    Plain(BufReader<R>),
    Encrypted(StreamReader<BufReader<R>>),
}

impl<R: Read> SeedReader<R> {
    pub fn was_encrypted(&self) -> bool {
        matches!(self.0, Source::Encrypted(_))
    }
}

impl<R: Read> Read for SeedReader<R> {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        match &mut self.0 {
            Source::Plain(reader) => reader.read(bytes),
            Source::Encrypted(reader) => reader.read(bytes),
        }
    }
}

/// Returns a reader that decrypts the seed, or passes it through if it isn't encrypted.
pub fn decrypt<R: Read>(
    reader: R,
    identities: Option<&Identities>,
) -> Result<SeedReader<R>, CipherError> {
    let mut reader = BufReader::new(reader);
    // Assumes that the first read returns all of `MAGIC` or `ARMOR`. That holds for files. It also holds for a pipe
    // from `age`, which writes its header in one call.
    let beginning = reader.fill_buf().map_err(CipherError::Read)?;
    if beginning.starts_with(ARMOR) {
        return Err(CipherError::Armored);
    }
    if !beginning.starts_with(MAGIC) {
        return Ok(SeedReader(Source::Plain(reader)));
    }
    let identities = identities.ok_or(CipherError::IdentityMissing)?;
    let usable = identities.usable.iter();
    let usable = usable.map(|identity| identity as &dyn age::Identity);
    let decryptor = Decryptor::new_buffered(reader).map_err(map_decrypt_error)?;
    let reader = decryptor
        .decrypt(usable)
        .map_err(|error| match map_decrypt_error(error) {
            CipherError::NoMatchingIdentity if identities.has_others => CipherError::OtherKinds,
            error => error,
        })?;
    Ok(SeedReader(Source::Encrypted(reader)))
}

fn map_decrypt_error(error: DecryptError) -> CipherError {
    match error {
        DecryptError::Io(error) => CipherError::Read(error),
        DecryptError::NoMatchingKeys
        | DecryptError::DecryptionFailed
        | DecryptError::KeyDecryptionFailed
        | DecryptError::ExcessiveWork { .. } => CipherError::NoMatchingIdentity,
        // All other errors of the `age` crate concern the file's header.
        _ => CipherError::Unreadable,
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use age::secrecy::ExposeSecret;
    use proptest::prelude::*;

    use super::*;

    /// Generates a key pair: the recipient, and the identity as text.
    pub(crate) fn pair() -> (Recipient, String) {
        let identity = x25519::Identity::generate();
        let text = identity.to_string().expose_secret().to_owned();
        (Recipient(identity.to_public()), text)
    }

    fn encrypted(recipients: &[Recipient], plaintext: &[u8]) -> Vec<u8> {
        let mut writer = encrypt(recipients, Vec::new()).expect("recipients");
        writer.write_all(plaintext).expect("a write to a Vec");
        writer.finish().expect("a write to a Vec")
    }

    fn opened(bytes: &[u8], identity: &str) -> Result<Vec<u8>, String> {
        let identities = Identities::parse(identity).map_err(|error| error.to_string())?;
        let opened = decrypt(bytes, Some(&identities)).map_err(|error| error.to_string())?;
        let mut opened = opened;
        let mut plaintext = Vec::new();
        let read = opened.read_to_end(&mut plaintext);
        read.map_err(|error| error.to_string())?;
        Ok(plaintext)
    }

    /// Uses the example key pair from age's documentation.
    #[test]
    fn accepts_the_example_keys_of_age() {
        let text = "age1zvkyg2lqzraa2lnjvqej32nkuu0ues2s82hzrye869xeexvn73equnujwj";
        let identity = "AGE-SECRET-KEY-1GFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPQ4EGAEX";
        let recipient: Recipient = text.parse().expect("a recipient");
        assert_eq!(
            (recipient.to_string(), format!("{recipient:?}")),
            (text.into(), text.into())
        );
        let bytes = encrypted(&[recipient], b"seed");
        assert_eq!(opened(&bytes, identity), Ok(b"seed".to_vec()));
    }

    #[test]
    fn invalid_recipient_error_shows_the_expected_format() {
        let (recipient, identity) = pair();
        let cut = recipient.to_string()[..61].to_owned();
        for text in ["", "ssh-ed25519 AAAA", "age1", &cut] {
            let error = text.parse::<Recipient>().expect_err(text).to_string();
            assert!(
                error.contains(text) && error.contains("`age1` and 58"),
                "{error}"
            );
        }
        for text in [identity.clone(), identity.to_lowercase()] {
            let error = text.parse::<Recipient>().expect_err("a secret");
            assert_eq!(error, RecipientError::Identity);
            assert!(
                !format!("{error} {error:?}")
                    .to_uppercase()
                    .contains(&identity)
            );
        }
    }

    #[test]
    fn identity_files_are_read_as_age_keygen_writes_them() {
        let (recipient, identity) = pair();
        let bytes = encrypted(&[recipient], b"seed");
        let (_, other) = pair();
        let file = format!("# created: 2026-01-01\n# public key: age1\n\n{other}\r\n {identity}\n");
        assert_eq!(opened(&bytes, &file), Ok(b"seed".to_vec()));
        for (text, error) in [
            (
                format!("{identity}\nsecret"),
                IdentitiesError::Line { line: 2 },
            ),
            (identity[..70].to_owned(), IdentitiesError::Line { line: 1 }),
            ("# nothing\n\n".to_owned(), IdentitiesError::Empty),
            (String::new(), IdentitiesError::Empty),
        ] {
            let refused = Identities::parse(&text).err().expect("no identities");
            assert_eq!(refused, error);
            assert!(!format!("{refused} {refused:?}").contains(&identity[20..70]));
        }
    }

    /// The file has a byte order mark and CRLF line endings, as if saved on Windows.
    #[test]
    fn a_file_of_recipients_is_read_as_age_reads_it() {
        let ((first, _), (second, _)) = (pair(), pair());
        let file = format!("\u{feff}# home\r\n{first}\r\n\r\n{second}\r\n");
        assert_eq!(Recipient::parse_all(&file), Ok(vec![first.clone(), second]));
        assert_eq!(Recipient::parse_all(&format!("{first}\n")), Ok(vec![first]));
        assert!(Recipient::parse_all("# nothing\n").is_err());
    }

    /// `age` accepts a file that mixes identity types, so this parser must too.
    #[test]
    fn skips_unsupported_identity_types() {
        let (recipient, identity) = pair();
        let bytes = encrypted(&[recipient], b"seed");
        let others = "AGE-PLUGIN-YUBIKEY-1QQPQZ\nAGE-SECRET-KEY-PQ-1QQPQZ\n";
        assert_eq!(
            opened(&bytes, &format!("\u{feff}{others}{identity}\n")),
            Ok(b"seed".to_vec())
        );
        for file in [others.to_owned(), format!("{others}{}", pair().1)] {
            let error = opened(&bytes, &file).expect_err("encrypted to another key");
            assert!(error.contains("age --decrypt"), "{error}");
        }
        let error = "age1pq1qqpqz"
            .parse::<Recipient>()
            .expect_err("another kind");
        assert!(error.to_string().contains("without `-pq`"), "{error}");
    }

    #[test]
    fn only_recipients_can_decrypt_a_seed() {
        let marker = b"a marker that is in the plaintext";
        let plaintext = marker.repeat(5000);
        let ((first, first_identity), (second, second_identity)) = (pair(), pair());
        let bytes = encrypted(&[first, second], &plaintext);
        assert!(bytes.starts_with(b"age-encryption.org/v1\n"));
        assert!(!bytes.windows(marker.len()).any(|window| window == marker));
        for identity in [first_identity, second_identity] {
            assert_eq!(opened(&bytes, &identity).as_ref(), Ok(&plaintext));
        }
        let stranger = opened(&bytes, &pair().1).expect_err("not encrypted to this key");
        assert!(stranger.contains("other recipients"), "{stranger}");
        let nobody = decrypt(bytes.as_slice(), None).err().expect("no identity");
        assert!(matches!(nobody, CipherError::IdentityMissing));
        let none = encrypt(&[], Vec::new()).err().expect("no recipients");
        assert!(matches!(none, CipherError::NoRecipients));
    }

    #[test]
    fn passes_plaintext_through() {
        for plaintext in [b"".as_slice(), b"age", b"a tar archive"] {
            let mut opened = decrypt(plaintext, None).expect("plain");
            let mut read = Vec::new();
            opened.read_to_end(&mut read).expect("plain");
            assert!(!opened.was_encrypted());
            assert_eq!(read, plaintext);
        }
        let armored = decrypt(ARMOR, None).err().expect("armored");
        assert!(armored.to_string().contains("--armor"));
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(16))]
        /// A damaged or truncated ciphertext must never decrypt to the full plaintext.
        #[test]
        fn damage_is_noticed(length in 0usize..70_000, place: usize, bit in 0u8..8) {
            let (recipient, identity) = pair();
            let plaintext = vec![b'x'; length];
            let mut bytes = encrypted(&[recipient], &plaintext);
            prop_assert_eq!(opened(&bytes, &identity), Ok(plaintext.clone()));
            let place = place % bytes.len();
            let cut = opened(&bytes[..place], &identity);
            prop_assert_ne!(cut, Ok(plaintext.clone()));
            bytes[place] ^= 1 << bit;
            let damaged = opened(&bytes, &identity);
            prop_assert_ne!(damaged, Ok(plaintext));
        }
    }
}
