//! Splits a wg-quick file into sections and settings, and gives each comment to its section.

use super::Problems;

const INTERFACE: [&str; 12] = [
    "Address",
    "ListenPort",
    "MTU",
    "PrivateKey",
    // These set up a network device, which we don't have. They are accepted and ignored.
    "DNS",
    "FwMark",
    "PostDown",
    "PostUp",
    "PreDown",
    "PreUp",
    "SaveConfig",
    "Table",
];

const PEER: [&str; 5] = [
    "AllowedIPs",
    "Endpoint",
    "PersistentKeepalive",
    "PresharedKey",
    "PublicKey",
];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Interface,
    Peer,
    /// Its header was reported, so its settings are not.
    Unknown,
}

pub(super) struct Section {
    pub(super) kind: Kind,
    pub(super) line: usize,
    pub(super) name: Option<String>,
    pub(super) is_operator: bool,
    pub(super) settings: Vec<Setting>,
}

pub(super) struct Setting {
    /// Spelled as in the manual of wg-quick, whatever its case in the file.
    pub(super) key: &'static str,
    pub(super) value: String,
    pub(super) line: usize,
    /// The name in the comment at the end of the line.
    pub(super) name: Option<String>,
}

/// Decodes UTF-8, or the UTF-16 that `>` writes in Windows PowerShell.
pub(super) fn decode(file: &[u8]) -> String {
    let (text, ..) = encoding_rs::UTF_8.decode(file);
    // An editor may have added a line break of one byte to UTF-16.
    text.trim_end_matches(char::REPLACEMENT_CHARACTER)
        .to_owned()
}

pub(super) fn split(text: &str, problems: &mut Problems) -> Vec<Section> {
    let mut sections: Vec<Section> = Vec::new();
    // A comment belongs to a section only once a setting follows it. After the last setting, it might describe the next
    // peer or one that is commented out, and an operator's mark must never fall to a machine.
    let mut comments: Vec<(usize, &str)> = Vec::new();
    for (line, text) in (1..).zip(text.lines()) {
        let (code, comment) = text.split_once('#').unwrap_or((text, ""));
        let (code, comment) = (code.trim(), comment.trim_start_matches('#').trim());
        if code.starts_with('[') {
            refuse_marks(comments.drain(..), problems);
            sections.push(header(code, line, problems));
            comments.push((line, comment));
        } else if code.is_empty() {
            comments.push((line, comment));
        } else if let Some(section) = sections.last_mut() {
            if section.kind == Kind::Peer {
                comments
                    .drain(..)
                    .for_each(|(_, comment)| section.note(comment));
            }
            refuse_marks([(line, comment)], problems);
            section.set(code, comment, line, problems);
        } else {
            problems.add(line, "this line is in no section. Put [Interface] above it");
        }
    }
    refuse_marks(comments, problems);
    sections
}

fn header(code: &str, line: usize, problems: &mut Problems) -> Section {
    let kind = match code.replace(' ', "").to_lowercase().as_str() {
        "[interface]" => Kind::Interface,
        "[peer]" => Kind::Peer,
        _ => {
            problems.add(line, "this section is unknown. Write [Interface] or [Peer]");
            Kind::Unknown
        }
    };
    Section {
        kind,
        line,
        name: None,
        is_operator: false,
        settings: Vec::new(),
    }
}

impl Section {
    pub(super) fn all(&self, key: &str) -> impl Iterator<Item = &Setting> {
        let settings = self.settings.iter();
        settings.filter(move |setting| setting.key == key)
    }

    pub(super) fn has(&self, key: &str) -> bool {
        self.all(key).next().is_some()
    }

    fn note(&mut self, comment: &str) {
        if let Some(operator) = operator(comment) {
            self.is_operator = true;
            self.name = name(operator);
        } else if self.name.is_none() {
            self.name = name(comment);
        }
    }

    fn set(&mut self, code: &str, comment: &str, line: usize, problems: &mut Problems) {
        let (header, keys) = match self.kind {
            Kind::Interface => ("[Interface]", &INTERFACE[..]),
            Kind::Peer => ("[Peer]", &PEER[..]),
            Kind::Unknown => return,
        };
        let Some((written, value)) = code.split_once('=') else {
            return problems.add(line, "this is no setting. Write NAME = VALUE");
        };
        let written = written.trim();
        match keys.iter().find(|key| key.eq_ignore_ascii_case(written)) {
            Some(key) => self.settings.push(Setting {
                key,
                value: value.trim().to_owned(),
                line,
                name: name(comment),
            }),
            // The message leaves out what was written: a line with only a key also has an `=`.
            None => problems.add(
                line,
                format!("{header} has no such setting. It has {}", keys.join(", ")),
            ),
        }
    }
}

fn refuse_marks<'a>(comments: impl IntoIterator<Item = (usize, &'a str)>, problems: &mut Problems) {
    for (line, comment) in comments {
        if operator(comment).is_some() {
            problems.add(
                line,
                "it is unclear which peer `# Operator:` marks. Put it on the line below that peer's [Peer], or remove it",
            );
        }
    }
}

/// Returns the `NAME` of `Operator: NAME`.
fn operator(comment: &str) -> Option<&str> {
    let (word, name) = comment.split_once(':')?;
    let is_mark = word.trim().eq_ignore_ascii_case("operator");
    is_mark.then(|| name.trim())
}

/// Names are printed, so a comment with an `=` is none: it may be a key, or a setting that is commented out.
fn name(comment: &str) -> Option<String> {
    let is_name = (1..=63).contains(&comment.len()) && !comment.contains('=');
    is_name.then(|| comment.replace(char::is_control, " "))
}
