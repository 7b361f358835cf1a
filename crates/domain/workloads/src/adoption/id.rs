//! Parses the id of `tofu import`: `web` for a published app, or `web=web-1,web-2` to adopt existing instances.

use domain_spec::value::name;

/// A parsed import id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Id {
    pub app: String,
    /// The instances to adopt, in order. Empty when importing an app that is already published.
    pub adopts: Vec<String>,
}

/// An invalid import id.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ParseIdError {
    #[error(
        "The name of the app, {0:?}, {1}. Expected the name of an app, or NAME=INSTANCE,INSTANCE,…"
    )]
    App(String, #[source] name::Error),
    #[error(
        "The name of the instance, {0:?}, {1}. Expected NAME=INSTANCE,INSTANCE,… with the names of Incus instances"
    )]
    Instance(String, #[source] name::Error),
}

pub fn parse(text: &str) -> Result<Id, ParseIdError> {
    let (app, instances) = match text.split_once('=') {
        Some((app, instances)) => (app, Some(instances)),
        None => (text, None),
    };
    name::check_name(app).map_err(|error| ParseIdError::App(app.to_owned(), error))?;
    let named = instances.into_iter().flat_map(|list| list.split(','));
    let adopts = named
        .map(|instance| check(instance.trim()))
        .collect::<Result<_, _>>()?;
    Ok(Id {
        app: app.to_owned(),
        adopts,
    })
}

/// Validates an instance name. Unlike an app name, an instance name may contain upper-case letters.
fn check(instance: &str) -> Result<String, ParseIdError> {
    match name::check_label(&instance.to_lowercase()) {
        Ok(()) => Ok(instance.to_owned()),
        Err(error) => Err(ParseIdError::Instance(instance.to_owned(), error)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_an_app_with_optional_instances() {
        for (text, app, adopts) in [
            ("web", "web", &[][..]),
            ("web=web-1", "web", &["web-1"][..]),
            ("web=web-2, Web-1", "web", &["web-2", "Web-1"][..]),
        ] {
            let id = parse(text).expect(text);
            assert_eq!(
                (id.app.as_str(), id.adopts),
                (app, adopts.iter().map(|name| (*name).to_owned()).collect())
            );
        }
    }

    #[test]
    fn invalid_id_error_shows_the_expected_format() {
        for (text, part) in [
            ("", "the app, \"\", is empty"),
            ("Web=web-1", "contains 'W'"),
            ("web=", "the instance, \"\", is empty"),
            ("web=web-1,,web-2", "the instance, \"\", is empty"),
            ("web=a/b", "contains '/'"),
            ("web=a=b", "contains '='"),
        ] {
            let told = parse(text).expect_err(text).to_string();
            assert!(
                told.contains(part) && told.contains("NAME=INSTANCE"),
                "{told}"
            );
        }
    }
}
