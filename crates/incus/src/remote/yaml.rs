//! Says why `config.yml` can't be parsed. The parser's own messages may quote the file, which can have logins.

use serde_saphyr::Error;

pub(super) fn cause(error: &Error) -> String {
    match error.without_snippet() {
        // These come from the scanner, which quotes one character at most.
        Error::ExternalMessage { msg, .. } => msg.clone(),
        Error::AliasError { error, .. } => cause(error),
        Error::Unexpected { expected, .. } => format!("expected {expected}"),
        Error::SerdeInvalidType { expected, .. } | Error::SerdeInvalidValue { expected, .. } => {
            format!("expected {expected}")
        }
        Error::InvalidScalar { ty, .. } => format!("expected a {ty}"),
        Error::DuplicateMappingKey { .. } => "the mapping has this key already".to_owned(),
        Error::UnknownAnchor { .. } => "the alias has no anchor".to_owned(),
        Error::MultipleDocuments { .. } => "a second YAML document begins here".to_owned(),
        Error::Eof { .. } => "the file ends too early".to_owned(),
        Error::Budget { .. }
        | Error::AliasReplayLimitExceeded { .. }
        | Error::AliasExpansionLimitExceeded { .. }
        | Error::AliasReplayStackDepthExceeded { .. }
        | Error::RecursiveReferencesRequireWeakTypes { .. } => {
            "its nesting or its aliases exceed the limits".to_owned()
        }
        _ => "the value doesn't fit its key".to_owned(),
    }
}
