//! Runs the provider's own checks on a generated `homelab_app`, so that the user gets an error with a line of the input
//! instead of HCL that `tofu validate` refuses. As there, the values of variables are unknown.

use domain_spec::app::declared::Declared;
use domain_spec::value::given::Given;
use domain_spec::value::input::Input;
use domain_spec::value::issue::Step;

use crate::hcl::{Expr, Object};
use crate::report::{Location, Report};

/// Reports each issue at the origin of its attribute, or else at `location`.
pub(crate) fn app(body: &Object, location: &Location, report: &mut Report) {
    for issue in declared(body).check() {
        report.error(
            origin(body, &issue.path).unwrap_or(location),
            format!("{}. {}", issue.summary, issue.detail),
        );
    }
}

/// Returns the origin of the innermost attribute on `path` that has one.
fn origin<'a>(object: &'a Object, path: &[Step]) -> Option<&'a Location> {
    let (first, rest) = path.split_first()?;
    let attribute = match first {
        Step::Attribute(name) => object.get(name)?,
        Step::Key(key) => object.get(key)?,
        Step::Index(_) => return None,
    };
    let inner = match &attribute.value {
        Expr::Object(inner) => origin(inner, rest),
        _ => None,
    };
    inner.or(attribute.origin.as_ref())
}

/// Reads an app, without its protection and its agent settings.
fn declared(body: &Object) -> Declared {
    let app = object(body);
    let secrets =
        body.get("secrets_wo")
            .map_or(Given::Absent, |secrets| match input(&secrets.value) {
                Input::Map(secrets) => {
                    Given::Known(secrets.into_keys().map(str::to_owned).collect())
                }
                _ => Given::Unknown,
            });
    Declared {
        secrets,
        networking: app.read(),
        ..app.read()
    }
}

fn input(value: &Expr) -> Input<'_> {
    match value {
        Expr::String(text) => Input::Text(text),
        Expr::Number(number) => Input::Number(*number),
        Expr::Bool(flag) => Input::Flag(*flag),
        Expr::List(items) => Input::List(items.iter().map(input).collect()),
        Expr::Object(members) => object(members),
        Expr::Code(_) | Expr::Template(_) | Expr::Call(..) | Expr::IfNull(_) => Input::Unknown,
    }
}

/// Leaves out the elements whose key is an expression.
fn object(object: &Object) -> Input<'_> {
    let members = object.iter().filter_map(|one| match &one.key {
        Expr::String(key) => Some((key.as_str(), input(&one.value))),
        _ => None,
    });
    Input::Map(members.collect())
}
